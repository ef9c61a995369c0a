//! Reports what the backup has left at other locations.

use metafs_admin_api::backup_move::MoveStatus;
use metafs_namespace::backup::moves::read_move;
use metafs_namespace::block_backup::Eras;
use metafs_namespace::settings::BackupSettings;

use crate::replica::Replica;
use crate::state::ServerState;

/// The metadata of a backup names no more.
const MAX_ERAS: usize = 256;

pub(super) fn move_status(server: &ServerState, node: &Replica) -> Option<MoveStatus> {
    let record = node.view(|view| read_move(view.rows())).flatten().ok()?.unwrap_or_default();
    let present = node.settings()?.backup()?.address();
    let describe = |left: &BackupSettings| match left.url() {
        Some(url) if left.address() != present => url.to_string(),
        _ => left.home().place.to_string(),
    };
    let status = MoveStatus {
        former: record.left.iter().map(describe).collect(),
        copied: record.left.is_empty() || record.copied_index.is_some(),
        ..server.backup().backup_move.lock().clone()
    };
    (!status.former.is_empty() || status.deletion.is_some()).then_some(status)
}

pub(super) fn former_eras(eras: &Eras) -> Vec<String> {
    let adopted = eras.own().filter(|era| !era.former.is_empty());
    let mut all =
        Vec::from_iter(adopted.chain(eras.foreign()).map(|era| format!("{:016x}", era.name)));
    all.split_off(all.len().saturating_sub(MAX_ERAS))
}
