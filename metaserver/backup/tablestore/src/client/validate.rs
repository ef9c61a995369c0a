//! Checks the limits of the service before a request is sent.

use super::error::{ErrorKind, LimitError};
use crate::filter::{Condition, Filter};
use crate::limits;
use crate::model::{Change, PrimaryKey, RowChange, Text, Value};

type Result<T> = std::result::Result<T, ErrorKind>;

fn at_most(what: &'static str, limit: usize, found: usize) -> Result<()> {
    if found > limit { Err(LimitError { what, limit, found }.into()) } else { Ok(()) }
}

/// Checks the name of a table or column.
pub(crate) fn name(name: &Text) -> Result<()> {
    if name.is_empty() {
        return Err(ErrorKind::Invalid("a name is empty"));
    }
    at_most("bytes of a name", limits::NAME, name.len())
}

/// Checks the number of columns of a primary key.
pub(crate) fn primary_key_columns(columns: usize) -> Result<()> {
    if columns == 0 {
        return Err(ErrorKind::Invalid("a primary key without columns"));
    }
    at_most("columns of a primary key", limits::PRIMARY_KEY_COLUMNS, columns)
}

/// Checks the number of rows in a batch.
pub(crate) fn batch_rows(what: &'static str, limit: usize, rows: usize) -> Result<()> {
    if rows == 0 {
        return Err(ErrorKind::Invalid("a batch without rows"));
    }
    at_most(what, limit, rows)
}

/// Checks the size of the encoded rows in a batch.
pub(crate) fn batch_bytes(bytes: usize) -> Result<()> {
    at_most("bytes of a batch", limits::BATCH_WRITE_BYTES, bytes)
}

/// Checks a primary key. `is_bound`: it is an end of a range, and may hold infinite values.
pub(crate) fn primary_key(key: &PrimaryKey, is_bound: bool) -> Result<()> {
    primary_key_columns(key.columns.len())?;
    for column in &key.columns {
        name(&column.name)?;
        match &column.value {
            Value::String(_) | Value::Binary(_) => {
                let size = column.value.size();
                at_most("bytes of a primary key's value", limits::PRIMARY_KEY_VALUE, size)?;
            }
            Value::Double(_) | Value::Boolean(_) => {
                return Err(ErrorKind::Invalid("a primary key holds a double or a boolean"));
            }
            Value::InfMin | Value::InfMax if !is_bound => {
                return Err(ErrorKind::Invalid("a row's key holds the end of a range"));
            }
            Value::AutoIncrement if is_bound => {
                return Err(ErrorKind::Invalid("the end of a range holds an auto-increment value"));
            }
            _ => {}
        }
    }
    Ok(())
}

fn attribute(column: &Text, value: Option<&Value>) -> Result<()> {
    name(column)?;
    match value {
        Some(value @ (Value::String(_) | Value::Binary(_))) => {
            at_most("bytes of an attribute", limits::ATTRIBUTE_VALUE, value.size())
        }
        Some(Value::InfMin | Value::InfMax | Value::AutoIncrement) => {
            Err(ErrorKind::Invalid("an attribute holds a value that only primary keys can have"))
        }
        _ => Ok(()),
    }
}

fn filters(filter: Option<&Filter>) -> Result<()> {
    at_most("filters", limits::FILTERS, filter.map_or(0, Filter::count))
}

/// Checks a write of one row.
pub(crate) fn write(table: &Text, change: &RowChange, condition: &Condition) -> Result<()> {
    name(table)?;
    primary_key(change.primary_key(), false)?;
    filters(condition.columns.as_ref())?;
    let what = "attributes of a written row";
    match change {
        RowChange::Put(row) => {
            at_most(what, limits::ATTRIBUTES_PER_WRITE, row.columns.len())?;
            row.columns.iter().try_for_each(|c| attribute(&c.name, Some(&c.value)))
        }
        RowChange::Update { columns, .. } => {
            if columns.is_empty() {
                return Err(ErrorKind::Invalid("an update without changes"));
            }
            at_most(what, limits::ATTRIBUTES_PER_WRITE, columns.len())?;
            columns.iter().try_for_each(|column| match &column.change {
                Change::Put { value, .. } => attribute(&column.name, Some(value)),
                _ => attribute(&column.name, None),
            })
        }
        RowChange::Delete(_) => Ok(()),
    }
}

/// Checks the options of a read.
pub(crate) fn read(columns: usize, filter: Option<&Filter>) -> Result<()> {
    at_most("columns of a read", limits::COLUMNS_TO_GET, columns)?;
    filters(filter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Row;

    fn limit<T: std::fmt::Debug>(result: Result<T>) -> LimitError {
        let Err(ErrorKind::Limit(error)) = result else { panic!("{result:?}") };
        error
    }

    fn put(row: Row) -> Result<()> {
        write(&"t".into(), &RowChange::Put(row), &Condition::default())
    }

    #[test]
    fn values_over_a_limit_are_rejected_with_the_limit() {
        let key = |size: usize| PrimaryKey::new().with("k", vec![0_u8; size]);
        primary_key(&key(1024), false).unwrap();
        let error = limit(primary_key(&key(1025), false));
        assert_eq!((error.limit, error.found), (1024, 1025));
        assert_eq!(
            error.to_string(),
            "bytes of a primary key's value: 1025 is over the limit of 1024"
        );

        let row = |size: usize| Row::new(key(1)).with("a", vec![0_u8; size]);
        put(row(2 << 20)).unwrap();
        limit(put(row((2 << 20) + 1)));

        let wide = |n: usize| (0..n).fold(Row::new(key(1)), |row, i| row.with(format!("a{i}"), 1));
        put(wide(1024)).unwrap();
        limit(put(wide(1025)));

        name(&"n".repeat(255).into()).unwrap();
        limit(name(&"n".repeat(256).into()));
        let four = (0..4).fold(PrimaryKey::new(), |key, i| key.with(format!("k{i}"), 1));
        primary_key(&four, false).unwrap();
        limit(primary_key(&four.with("k4", 1), false));
        limit(batch_rows("rows", 200, 201));
        batch_bytes(4 << 20).unwrap();
        limit(batch_bytes((4 << 20) + 1));
    }

    #[test]
    fn infinite_values_are_allowed_only_in_ranges() {
        let end = PrimaryKey::new().with("k", Value::InfMax);
        primary_key(&end, true).unwrap();
        assert!(matches!(primary_key(&end, false), Err(ErrorKind::Invalid(_))));
        let given = PrimaryKey::new().with("k", 1).with("n", Value::AutoIncrement);
        primary_key(&given, false).unwrap();
        assert!(matches!(primary_key(&given, true), Err(ErrorKind::Invalid(_))));
        assert!(put(Row::new(PrimaryKey::new().with("k", 1)).with("a", Value::InfMin)).is_err());
        assert!(primary_key(&PrimaryKey::new(), true).is_err());
    }
}
