//! What a reconcile does for DataNodes. [`crate::build::datanodes`] builds their objects.
//!
//! The operator never calls a DataNode. It asks the servers what the DataNodes have reported, and
//! declares racks and decommissioning in their replicated settings. [`decide`] has the rules, and
//! `docs/adr/0027-datanode-pods.md` the reasons.

pub mod decide;
pub mod events;
pub mod execute;
pub mod fetch;
pub mod names;
pub mod observe;
pub mod spec;
pub mod status;
#[cfg(test)]
mod tests;
pub mod view;
