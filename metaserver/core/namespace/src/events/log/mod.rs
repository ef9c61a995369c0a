//! The event log: the recent events of a namespace, in the order of their txids.
//!
//! The txid of a command is the state id after it. All decisions here depend only on the commands,
//! not on how they are batched, so every member keeps the same events. See
//! `docs/adr/0081-event-log.md`.
//!
//! - [`Recorder`] notes what the commands of a batch do to the log.
//! - [`Tail`] takes these notes, and has the rows that are not stored yet.
//! - [`EventExtent`] decides which txids the log keeps.
//! - [`Row`] is the encoding, and [`PageReader`] turns rows into the answer for a reader.

mod extent;
mod page;
mod recorder;
mod row;
mod tail;
#[cfg(test)]
mod tests;

pub use extent::EventExtent;
pub use page::{EventBatch, EventPage, PageReader};
pub use recorder::Recorder;
pub use row::Row;
pub use tail::Tail;
