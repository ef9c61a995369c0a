//! Changes the record of a move from HDFS: seals, the takeover, and the end; see
//! [`crate::move_in`].

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::batch::Batch;
use crate::blocks::block_ids::Counters;
use crate::blocks::{BlockPool, LAST_RESERVED_BLOCK};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::inode::MAX_NUMBER;
use crate::keys;
use crate::move_in::{MAX_NAME_NODES, MoveIn, MoveOp, Phase, Seal};
use crate::ops::fail;
use crate::permission::principal::check_name;
use crate::reply::Reply;
use crate::restrictions::Action;
use crate::rows::Rows;

/// The longest host name, with a port.
const MAX_ADDRESS: usize = 260;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn change_move(&mut self, op: &MoveOp) -> Result<Reply, Failure> {
        match op {
            MoveOp::Seal { name_node, seal, configured } => {
                self.record_seal(name_node, *seal, configured)?;
            }
            MoveOp::Unseal { name_node } => {
                let mut record = self.following()?;
                record.name_nodes.entry(name_node.clone()).and_modify(|seal| *seal = None);
                self.set_move_in(&record)?;
            }
            MoveOp::TakeOver { reported } => self.take_over(*reported)?,
            MoveOp::Finalize => self.finalize_move()?,
            MoveOp::ListDataNodes(nodes) => self.list_hdfs_datanodes(nodes)?,
        }
        Ok(Reply::Done)
    }

    /// Reads the record, if it may change.
    fn move_in(&mut self) -> Result<MoveIn, Failure> {
        self.check_allowed(Action::CleanUp)?;
        let key = keys::MOVE_IN_KEY;
        match self.overlay.raw(key)? {
            Some(value) => Ok(keys::decode(key, &value)?),
            None => fail(ErrorKind::Io, "This cluster has not imported an HDFS".into()),
        }
    }

    /// Reads the record of a cluster that follows, and whose rows may change.
    pub(super) fn following(&mut self) -> Result<MoveIn, Failure> {
        let record = self.move_in()?;
        if record.phase != Phase::Following {
            let message = "This cluster has taken over from HDFS. Its NameNodes must never run \
                           again: they would delete all newer blocks";
            return fail(ErrorKind::Io, message.into());
        }
        Ok(record)
    }

    pub(super) fn set_move_in(&mut self, record: &MoveIn) -> Result<(), RowsError> {
        self.state.is_following = record.phase == Phase::Following;
        self.overlay.set_raw(keys::MOVE_IN_KEY, Some(keys::encode(record)?))
    }

    /// Derives the state from a row that an import or a restore brings, if that is the record.
    pub(crate) fn load_move_in(
        &mut self,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), RowsError> {
        if key == keys::MOVE_IN_KEY {
            let record = value.map(|value| keys::decode::<MoveIn>(key, value)).transpose()?;
            let following = record.filter(|record| record.phase == Phase::Following);
            self.state.is_following = following.is_some();
            let next_inode = following.map_or(0, |record| record.next_inode.min(MAX_NUMBER));
            self.state.next_inode = self.state.next_inode.max(next_inode);
        }
        Ok(())
    }

    /// Forgets the seals of a record that was loaded. They may have been taken off since.
    pub(crate) fn forget_loaded_seals(&mut self) -> Result<(), RowsError> {
        let key = keys::MOVE_IN_KEY;
        let record = self.overlay.raw(key)?.map(|value| keys::decode::<MoveIn>(key, &value));
        let Some(mut record) = record.transpose()?.filter(|it| it.phase == Phase::Following) else {
            return Ok(());
        };
        record.forget_seals();
        self.set_move_in(&record)
    }

    fn record_seal(
        &mut self,
        name_node: &str,
        seal: Seal,
        configured: &BTreeMap<String, String>,
    ) -> Result<(), Failure> {
        let mut record = self.move_in()?;
        let present = record.name_nodes.get(name_node).copied().flatten();
        if present == Some(seal) && record.phase != Phase::Following {
            return Ok(());
        }
        self.following()?;
        if seal == Seal::Gone && matches!(present, Some(Seal::Directories { .. })) {
            return fail(ErrorKind::Io, format!("The NameNode {name_node} is sealed already"));
        }
        for name in configured.keys().map(String::as_str).chain([name_node]) {
            check_name(name)?;
            record.name_nodes.entry(name.into()).or_default();
        }
        if record.name_nodes.len() > MAX_NAME_NODES {
            return fail(ErrorKind::Io, format!("At most {MAX_NAME_NODES} NameNodes are allowed"));
        }
        for (name, address) in configured {
            if address.len() > MAX_ADDRESS {
                return fail(ErrorKind::Io, format!("The address of {name} is too long"));
            }
            record.addresses.insert(name.clone(), address.clone());
        }
        if matches!(present, Some(Seal::Directories { .. })) && present != Some(seal) {
            // It has run while it counted as sealed, so the others may run too.
            record.forget_seals();
        }
        record.name_nodes.insert(name_node.into(), Some(seal));
        if let Seal::Directories { txid } = seal {
            // The edits stay missing if the seal is taken off.
            record.known_txid = record.known_txid.max(txid);
        }
        Ok(self.set_move_in(&record)?)
    }

    /// Changes only the records of the move, the block pool and the state.
    fn take_over(&mut self, reported: Counters) -> Result<(), Failure> {
        let record = self.move_in()?;
        if record.phase != Phase::Following {
            return Ok(());
        }
        if let Some(obstacle) = record.own_obstacles().first() {
            return fail(ErrorKind::Io, obstacle.to_string());
        }
        let mut pool = self.block_pool()?;
        let (followed, is_merged) = (Counters::of(&pool), pool.has_merged_counters());
        if reported.lead(followed) > 0 && !is_merged && self.follows_coding()? {
            // The groups of missing edits become orphans, like their other blocks.
            pool.gaps.insert(0, pool.last_hdfs_group + 1..=LAST_RESERVED_BLOCK);
            pool.count_hdfs_group(LAST_RESERVED_BLOCK);
        }
        self.set_block_pool(&BlockPool { held_through: pool.last_block, ..pool })?;
        // DataNodes obey the server with the highest transaction id.
        self.state.state_id_base = self.state.state_id_base.max(record.txid);
        self.set_move_in(&MoveIn { phase: Phase::TakenOver, ..record })?;
        self.forget_hdfs_datanodes()?;
        // Writers have renewed their leases in HDFS.
        self.state.leases_restarted_ms = self.now();
        self.skip_inodes();
        self.skip_past(reported, 0)?;
        if is_merged {
            // Only their stamps tell the blocks of missing edits from those that HDFS has removed.
            self.record_skipped_stamps(followed)?;
        }
        Ok(())
    }

    fn finalize_move(&mut self) -> Result<(), Failure> {
        let record = self.move_in()?;
        if record.phase == Phase::Following {
            return fail(ErrorKind::Io, "This cluster has not taken over from HDFS yet".into());
        }
        let pool = self.block_pool()?;
        self.set_block_pool(&BlockPool { held_through: 0, ..pool })?;
        Ok(self.set_move_in(&MoveIn { phase: Phase::Finalized, ..record })?)
    }
}
