//! The format version of a cluster, and an encoding in which values can gain fields.
//!
//! A [`Format`] covers all that members must agree on: what they store, what they send, and the
//! rules by which they apply commands. A [`Feature`] is used only after the cluster was raised to
//! its format. [`Form`] is the encoding. See `docs/internals/formats.md`.

mod containers;
mod form;
pub mod positional;
#[cfg(test)]
mod tests;
mod version;

pub use form::{Form, FormError, append, decode, decode_head, encode, tail};
pub use version::{Feature, Format, FormatRange, FormatTooLow};
