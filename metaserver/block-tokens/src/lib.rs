//! Block tokens, and the protection of data transfer.
