//! Filters of reads, and conditions of writes.

use bytes::Bytes;
use prost::Message;

use crate::model::{RowExistence, Text, Value};
use crate::plain_buffer::encode_value;
use crate::proto;
pub use crate::proto::{ComparatorType as Comparator, VariantType};

/// Selects rows by their attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filter {
    /// Compares one column with a value.
    Column(ColumnFilter),
    /// The inner filter does not match.
    Not(Box<Filter>),
    /// All inner filters match.
    All(Vec<Filter>),
    /// At least one inner filter matches.
    Any(Vec<Filter>),
    /// Returns only some columns of each row; for reads.
    Page {
        /// Number of columns to skip.
        offset: i32,
        /// Maximum number of columns.
        limit: i32,
    },
}

/// Compares one column with a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnFilter {
    /// The name of the column.
    pub name: Text,
    /// The comparison.
    pub comparator: Comparator,
    /// The value on the right side. Stored values of another type do not match.
    pub value: Value,
    /// Whether a row without the column matches.
    pub pass_if_missing: bool,
    /// Whether to ignore older versions.
    pub latest_version_only: bool,
    /// Extracts a part of the stored value before the comparison.
    pub transfer: Option<Transfer>,
}

/// Extracts a part of a stored string before the comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The first group of the first match is extracted.
    pub regex: String,
    /// The type to which the extracted text is converted.
    pub cast: Option<VariantType>,
}

impl Filter {
    /// Compares the newest version of a column. Rows without the column do not match.
    pub fn column(name: impl Into<Text>, comparator: Comparator, value: impl Into<Value>) -> Self {
        Self::Column(ColumnFilter {
            name: name.into(),
            comparator,
            value: value.into(),
            pass_if_missing: false,
            latest_version_only: true,
            transfer: None,
        })
    }

    /// Like [`Filter::column`], but rows without the column match.
    pub fn column_or_missing(
        name: impl Into<Text>,
        comparator: Comparator,
        value: impl Into<Value>,
    ) -> Self {
        match Self::column(name, comparator, value) {
            Self::Column(filter) => Self::Column(ColumnFilter { pass_if_missing: true, ..filter }),
            other => other,
        }
    }

    /// Converts the filter to a protobuf message.
    #[must_use]
    pub fn message(&self) -> proto::Filter {
        let (kind, filter) = match self {
            Self::Column(filter) => (
                proto::FilterType::SingleColumnValue,
                proto::SingleColumnValueFilter {
                    comparator: filter.comparator.into(),
                    column_name: filter.name.as_str().to_owned(),
                    column_value: encode_value(&filter.value),
                    filter_if_missing: !filter.pass_if_missing,
                    latest_version_only: filter.latest_version_only,
                    value_trans_rule: filter.transfer.as_ref().map(|transfer| {
                        proto::ValueTransferRule {
                            regex: transfer.regex.clone(),
                            cast_type: transfer.cast.map(Into::into),
                        }
                    }),
                }
                .encode_to_vec(),
            ),
            Self::Not(filter) => composite(proto::LogicalOperator::Not, [filter.as_ref()]),
            Self::All(filters) => composite(proto::LogicalOperator::And, filters),
            Self::Any(filters) => composite(proto::LogicalOperator::Or, filters),
            Self::Page { offset, limit } => (
                proto::FilterType::ColumnPagination,
                proto::ColumnPaginationFilter { offset: *offset, limit: *limit }.encode_to_vec(),
            ),
        };
        proto::Filter { r#type: kind.into(), filter: filter.into() }
    }

    /// Encodes the protobuf message, as requests contain it.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        self.message().encode_to_vec().into()
    }

    /// Number of single filters in it; see [`crate::limits::FILTERS`].
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Column(_) | Self::Page { .. } => 1,
            Self::Not(filter) => filter.count(),
            Self::All(filters) | Self::Any(filters) => filters.iter().map(Self::count).sum(),
        }
    }
}

fn composite<'a>(
    combinator: proto::LogicalOperator,
    filters: impl IntoIterator<Item = &'a Filter>,
) -> (proto::FilterType, Vec<u8>) {
    let sub_filters = filters.into_iter().map(Filter::message).collect();
    let message = proto::CompositeColumnValueFilter { combinator: combinator.into(), sub_filters };
    (proto::FilterType::CompositeColumnValue, message.encode_to_vec())
}

/// The condition of a write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// Whether the row must exist.
    pub row: RowExistence,
    /// The filter that the row must match.
    pub columns: Option<Filter>,
}

impl Condition {
    /// Whether there is no condition.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.row == RowExistence::Ignore && self.columns.is_none()
    }

    pub(crate) fn message(&self) -> proto::Condition {
        let row = match self.row {
            RowExistence::Ignore => proto::RowExistenceExpectation::Ignore,
            RowExistence::ExpectExist => proto::RowExistenceExpectation::ExpectExist,
            RowExistence::ExpectNotExist => proto::RowExistenceExpectation::ExpectNotExist,
        };
        proto::Condition {
            row_existence: row.into(),
            column_condition: self.columns.as_ref().map(Filter::encode),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn column_or_missing_matches_rows_without_the_column() {
        let filter = Filter::column_or_missing("version", Comparator::LessThan, 7);
        let message = proto::Filter::decode(filter.encode()).unwrap();
        assert_eq!(message.r#type(), proto::FilterType::SingleColumnValue);
        let column = proto::SingleColumnValueFilter::decode(message.filter).unwrap();
        assert_eq!(column.comparator(), Comparator::LessThan);
        assert_eq!(column.column_value.as_ref(), [0, 7, 0, 0, 0, 0, 0, 0, 0]);
        assert!(!column.filter_if_missing && column.latest_version_only);
    }

    #[test]
    fn combined_filters_are_nested_and_counted() {
        let one = Filter::column("a", Comparator::Equal, true);
        let both = Filter::All(vec![one.clone(), Filter::Not(Box::new(one))]);
        assert_eq!(both.count(), 2);
        let message = proto::CompositeColumnValueFilter::decode(both.message().filter).unwrap();
        assert_eq!(message.combinator(), proto::LogicalOperator::And);
        assert_eq!(message.sub_filters.len(), 2);
    }
}
