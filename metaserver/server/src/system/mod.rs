//! What a server needs of its machine: threads, tasks, memory, ports and disk space.

pub mod disk;
pub(crate) mod http_port;
pub(crate) mod listen;
pub mod process;
pub(crate) mod resources;
pub(crate) mod tasks;
