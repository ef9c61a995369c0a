//! What a server does while it leads.

pub mod block_manager;
pub mod housekeeping;
pub(crate) mod survey;
pub(crate) mod token_housekeeping;
pub(crate) mod trash;
