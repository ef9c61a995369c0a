//! Rows, their primary keys, and their changes.

use super::{Text, Value};

/// One column of a primary key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PrimaryKeyColumn {
    /// The name of the column.
    pub name: Text,
    /// The value of the column.
    pub value: Value,
}

/// A primary key: its columns in the order of the table. The first one is the partition key.
///
/// Keys of the same table have the order of its rows. This includes the ends of ranges.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PrimaryKey {
    /// The columns.
    pub columns: Vec<PrimaryKeyColumn>,
}

impl PrimaryKey {
    /// A key without columns. Add them with [`PrimaryKey::with`].
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a column.
    #[must_use]
    pub fn with(mut self, name: impl Into<Text>, value: impl Into<Value>) -> Self {
        self.columns.push(PrimaryKeyColumn { name: name.into(), value: value.into() });
        self
    }

    /// Finds the value of a column.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.columns.iter().find(|column| column.name == name).map(|column| &column.value)
    }

    /// Whether the service generates one of the values.
    #[must_use]
    pub fn has_auto_increment(&self) -> bool {
        self.columns.iter().any(|column| matches!(column.value, Value::AutoIncrement))
    }

    /// Size in bytes as the service counts it: names and values.
    #[must_use]
    pub fn size(&self) -> usize {
        self.columns.iter().map(|column| column.name.len() + column.value.size()).sum()
    }
}

/// One version of an attribute.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Column {
    /// The name of the attribute.
    pub name: Text,
    /// The value.
    pub value: Value,
    /// The version: ms since the epoch, or any number that the writer chose. In a write, `None`
    /// means the time of the service. In a response it is always set.
    pub timestamp: Option<i64>,
}

/// A row. The versions of an attribute are consecutive, the newest one first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Row {
    /// The primary key.
    pub primary_key: PrimaryKey,
    /// The attributes.
    pub columns: Vec<Column>,
}

impl Row {
    /// A row without attributes. Add them with [`Row::with`].
    #[must_use]
    pub fn new(primary_key: PrimaryKey) -> Self {
        Self { primary_key, columns: Vec::new() }
    }

    /// Adds an attribute, whose version is the time of the service.
    #[must_use]
    pub fn with(mut self, name: impl Into<Text>, value: impl Into<Value>) -> Self {
        self.columns.push(Column { name: name.into(), value: value.into(), timestamp: None });
        self
    }

    /// Finds the newest version of an attribute.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.columns.iter().find(|column| column.name == name).map(|column| &column.value)
    }

    /// Size in bytes as the service counts it: the key, names and values, and 8 for each version
    /// that is set.
    #[must_use]
    pub fn size(&self) -> usize {
        let version = |column: &Column| if column.timestamp.is_some() { 8 } else { 0 };
        let columns = self.columns.iter();
        let attributes: usize =
            columns.map(|column| column.name.len() + column.value.size() + version(column)).sum();
        self.primary_key.size() + attributes
    }
}

/// A change of an attribute, without its name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// Writes a version.
    Put {
        /// The value.
        value: Value,
        /// The version; `None`: the service's time.
        timestamp: Option<i64>,
    },
    /// Deletes one version.
    DeleteOne {
        /// The version to delete.
        timestamp: i64,
    },
    /// Deletes all versions.
    DeleteAll,
    /// Adds to an integer. A missing attribute counts as 0.
    Increment {
        /// The number to add.
        by: i64,
    },
}

/// A change of one attribute.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ColumnChange {
    /// The name of the attribute.
    pub name: Text,
    /// The change.
    pub change: Change,
}

impl ColumnChange {
    /// Writes a value, whose version is the time of the service.
    pub fn put(name: impl Into<Text>, value: impl Into<Value>) -> Self {
        Self { name: name.into(), change: Change::Put { value: value.into(), timestamp: None } }
    }

    /// Deletes all versions.
    pub fn delete_all(name: impl Into<Text>) -> Self {
        Self { name: name.into(), change: Change::DeleteAll }
    }

    /// Adds to an integer.
    pub fn increment(name: impl Into<Text>, by: i64) -> Self {
        Self { name: name.into(), change: Change::Increment { by } }
    }
}

/// A change of one row.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RowChange {
    /// Writes a row, and replaces the present one.
    Put(Row),
    /// Changes some attributes. A missing row is created.
    Update {
        /// The key of the row.
        primary_key: PrimaryKey,
        /// The changes of the attributes.
        columns: Vec<ColumnChange>,
    },
    /// Deletes the row.
    Delete(PrimaryKey),
}

impl RowChange {
    /// The primary key of the row.
    #[must_use]
    pub fn primary_key(&self) -> &PrimaryKey {
        match self {
            Self::Put(row) => &row.primary_key,
            Self::Update { primary_key, .. } | Self::Delete(primary_key) => primary_key,
        }
    }

    /// Whether a repetition leaves the same row, except for versions that are the service's time.
    /// This excludes increments and auto-increment keys.
    #[must_use]
    pub fn is_idempotent(&self) -> bool {
        if self.primary_key().has_auto_increment() {
            return false;
        }
        match self {
            Self::Put(_) | Self::Delete(_) => true,
            Self::Update { columns, .. } => {
                !columns.iter().any(|column| matches!(column.change, Change::Increment { .. }))
            }
        }
    }
}

/// Whether the row of a write must exist (`RowExistenceExpectation`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum RowExistence {
    /// No condition.
    #[default]
    Ignore,
    /// The row must exist.
    ExpectExist,
    /// The row must not exist.
    ExpectNotExist,
}
