//! Simulation of clusters that back up to one store, and restore from it.
//!
//! Their leaders change and crash, and the network loses, repeats and delays requests. After every
//! change of the store, its rows are restored and compared with the history of the cluster.

pub mod clock;
pub mod cluster;
pub mod config;
pub mod network;
pub mod restore;
pub mod rng;
pub mod run;
pub mod simulator;
pub mod store;
