//! The stores that hold a backup.
