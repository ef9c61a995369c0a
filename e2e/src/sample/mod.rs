//! Stored samples: a volume, an export and a backup that the programs of a release have written.
//!
//! [`write`] fills a server with the [`content`], and stores the [`Sample`] with the server's
//! [`answers`]. The tests open it with the current programs, and ask the same questions.

pub mod answers;
pub mod content;
mod files;
mod stored_tokens;
mod writer;

pub use files::{Sample, Summary, TABLE_PREFIX};
pub use stored_tokens::StoredTokens;
pub use writer::write;
