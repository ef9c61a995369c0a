//! Starts this feature's background work.

use std::sync::Arc;

use metafs_frontend::Backend;
use metafs_server_member::duty::spawn;
use metafs_server_member::replica::Replica;
use metafs_server_process::tasks::Tasks;

use crate::former_name_nodes::FormerNameNodes;
use crate::inline_files::InlineFiles;
use crate::state::{Member, MigrationState};

/// Starts the duties, one of which acts like a frontend.
pub fn start_with_backend(
    server: &Arc<MigrationState>,
    node: &Arc<Replica>,
    backend: Arc<dyn Backend>,
    tasks: &mut Tasks,
) {
    let member = Member { server: server.clone(), node: node.clone() };
    spawn(tasks, &member, || FormerNameNodes);
    spawn(tasks, &member, move || InlineFiles::new(backend.clone()));
}
