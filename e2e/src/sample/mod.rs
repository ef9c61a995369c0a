//! Stored samples: a volume, an export and a backup that the programs of a release have written.
//!
//! [`write`] fills a server with the [`content`], and stores the [`Sample`] with the server's
//! [`answers`]. The tests open it with the current programs, and ask the same questions.
//! Tiering and the moves have clusters of their own, in [`stages`].

pub mod answers;
pub mod content;
mod files;
mod groups;
pub mod stages;
mod stored_tokens;
mod writer;

pub use files::{Sample, Summary, TABLE_PREFIX};
pub use stored_tokens::StoredTokens;
pub use writer::write;
