//! Data of tables: values, primary keys, rows, and changes of rows.
//!
//! The client, its users, and servers of the same protocol share these types.

mod row;
mod text;
mod value;

pub use row::{
    Change, Column, ColumnChange, PrimaryKey, PrimaryKeyColumn, Row, RowChange, RowExistence,
};
pub use text::Text;
pub use value::{Value, ValueType};
