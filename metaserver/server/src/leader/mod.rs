//! What a server does while it leads.
//!
//! Each task is a `Duty`, which the `runner` calls in steps. Before a task destroys anything, it
//! asks whether `Member::restrictions` allow `Action::Destroy`.

mod assessment;
mod backup_move;
mod block_backup;
mod block_manager;
mod complete;
mod damaged_replicas;
mod healing;
mod hosts;
mod housekeeping;
mod inline_files;
mod ranger;
mod runner;
mod schedules;
mod survey;
mod teams;
mod token_housekeeping;
mod trash;
mod user_limits;
mod zone_keys;

use std::sync::Arc;

use metafs_frontend::Backend;

use self::runner::{Duty, Member};
use crate::replica::Replica;
use crate::state::ServerState;
use crate::system::tasks::Tasks;

/// Starts the tasks that look after the namespace and the blocks.
pub(crate) fn start(server: &Arc<ServerState>, node: &Arc<Replica>, tasks: &mut Tasks) {
    let member = Member { server: server.clone(), node: node.clone() };
    spawn(tasks, &member, housekeeping::Housekeeping::default);
    spawn(tasks, &member, || survey::Survey);
    spawn(tasks, &member, || user_limits::Census);
    spawn(tasks, &member, || user_limits::Report);
    spawn(tasks, &member, || assessment::Assessment);
    spawn(tasks, &member, trash::Trash::default);
    spawn(tasks, &member, zone_keys::KeyCheck::default);
    spawn(tasks, &member, ranger::Refresher::default);
    spawn(tasks, &member, || ranger::Report);
    spawn(tasks, &member, teams::Teams::default);
    spawn(tasks, &member, schedules::Schedules::default);
    spawn(tasks, &member, block_manager::Blocks::default);
    spawn(tasks, &member, || hosts::HostLists);
    spawn(tasks, &member, || hosts::Racks);
    spawn(tasks, &member, || hosts::Verification);
    spawn(tasks, &member, hosts::ClientRacks::default);
    spawn(tasks, &member, block_backup::Dispatch::default);
    spawn(tasks, &member, block_backup::ObjectVerification::default);
    spawn(tasks, &member, block_backup::Drain::default);
    spawn(tasks, &member, block_backup::Garbage::default);
    spawn(tasks, &member, || backup_move::Mover);
    spawn(tasks, &member, block_backup::LedgerKeeper::default);
    spawn(tasks, &member, block_backup::Homes::default);
    spawn(tasks, &member, || block_backup::Tiers);
    spawn(tasks, &member, complete::Points::default);
    spawn(tasks, &member, complete::Withdrawal::default);
    tasks.spawn("the sweep of replicas", block_manager::sweep(server.datanodes().clone()));
}

/// Starts the task that replaces damaged members. It runs on a damaged server too.
pub(crate) fn start_healing(server: &Arc<ServerState>, node: &Arc<Replica>, tasks: &mut Tasks) {
    let member = Member { server: server.clone(), node: node.clone() };
    spawn(tasks, &member, healing::Healing::default);
}

/// Starts the tasks that act like a frontend. That for tokens runs if the frontends issue any.
pub(crate) fn start_with_backend(
    server: &Arc<ServerState>,
    node: &Arc<Replica>,
    backend: Arc<dyn Backend>,
    tasks: &mut Tasks,
) {
    let (member, own) = (Member { server: server.clone(), node: node.clone() }, backend.clone());
    spawn(tasks, &member, move || inline_files::InlineFiles::new(own.clone()));
    let own = backend.clone();
    spawn(tasks, &member, move || damaged_replicas::Rereading::new(own.clone()));
    if backend.security().has_block_tokens() {
        spawn(tasks, &member, move || token_housekeeping::Tokens(backend.clone()));
    }
}

fn spawn<D: Duty>(tasks: &mut Tasks, member: &Member, new: impl Fn() -> D + Send + 'static) {
    tasks.spawn(D::NAME, runner::run(member.clone(), new));
}
