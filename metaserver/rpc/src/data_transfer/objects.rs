//! Answers READ_BLOCK and BLOCK_CHECKSUM from the object of a block, as a worker.

use futures::TryStreamExt as _;
use metafs_frontend::replicas::BlockAccess;
use metafs_frontend::{CommittedView, Freshness, block_store};
use metafs_hadoop_client::token::{Grant, Mode};
use metafs_hadoop_client::transfer::packet;
use metafs_namespace::blocks::FileBlock;
use metafs_ports::MemoryReservation;

use super::reads::{ReadError, Responder, audit_failure, whole_chunks};
use crate::proto::hdfs::{BaseHeaderProto, OpBlockChecksumProto, OpReadBlockProto};

/// Memory that a reader needs. The store has its own limit for reading further ahead.
const MEMORY: usize = 1 << 20;

impl Responder<'_> {
    pub(super) async fn read_object(&mut self, request: OpReadBlockProto) -> Result<(), ReadError> {
        let end = request.offset.saturating_add(request.len);
        let (block, _memory) = self.find_object(request.header.base_header, end).await?;
        let range = whole_chunks(request.offset, request.len, block.block.length as usize);
        let range = range.ok_or(ReadError::OutOfRange)?;
        let (mut offset, mut number) = (range.start as u64, 0);
        let pieces = block_store::read(&*self.server.backend, &block, offset..range.end as u64);
        let mut pieces = pieces.map_err(ReadError::Store)?;
        // Only now can the client still be told the cause of a failure.
        let mut next = pieces.try_next().await.map_err(ReadError::Store)?;
        self.accept_read(offset).await?;
        while let Some(piece) = next {
            self.send_packet(&packet::encode(number, offset, &piece, false)).await?;
            (offset, number) = (offset + piece.len() as u64, number + 1);
            next = pieces.try_next().await?;
        }
        Ok(self.send_packet(&packet::encode(number, offset, &[], false)).await?)
    }

    pub(super) async fn sum_object(
        &mut self,
        request: OpBlockChecksumProto,
    ) -> Result<(), ReadError> {
        let length = request.header.block.num_bytes();
        let (block, _memory) = self.find_object(request.header, length).await?;
        let sums = block_store::sums(&*self.server.backend, &block, length).await;
        let options = request.block_checksum_options.unwrap_or_default();
        self.send_checksum(sums.map_err(ReadError::Store)?.answer(block.block.length, options))
            .await
    }

    /// Checks the token of a request, and returns the block if the store has its bytes up to `end`.
    ///
    /// The block's row chooses the object. So an old stamp does not reveal truncated bytes.
    async fn find_object(
        &mut self,
        BaseHeaderProto { block: wanted, token, .. }: BaseHeaderProto,
        end: u64,
    ) -> Result<(FileBlock, MemoryReservation), ReadError> {
        let backend = &*self.server.backend;
        // It fails on a server that must serve no client, such as one that lacks authentication.
        backend.settings().map_err(|_| ReadError::Unavailable)?;
        if backend.security().is_on() {
            let access = BlockAccess::of(backend).map_err(|_| ReadError::Unavailable)?;
            let valid = token.filter(|token| access.is_valid(token));
            let grant = valid.and_then(|token| Grant::claimed_by(&token).ok());
            let needed = (&wanted.pool_id, wanted.block_id, Mode::Read);
            if grant.is_none_or(|grant| (&grant.pool, grant.block, grant.mode) != needed) {
                audit_failure(self.server, self.client);
                return Err(ReadError::InvalidToken);
            }
        }
        let find = |view: &CommittedView<'_>| {
            view.check_readable()?;
            let is_own = view.block_pool()?.is_some_and(|pool| pool.pool_id == wanted.pool_id);
            let Some(stored) = view.block_by_id(wanted.block_id)? else { return Ok(None) };
            let (block, stamp) = (stored.block, wanted.generation_stamp);
            if !is_own || block.block.generation_stamp < stamp {
                return Ok(None);
            }
            let may_exist = block.is_finished()
                && block.block.generation_stamp <= view.eras()?.inherited_stamp();
            let mut choices = block.backed_up_part().into_iter().chain(may_exist.then_some(block));
            Ok(choices.rfind(|choice| end <= choice.block.length))
        };
        let found = match backend.peek(find).flatten() {
            // The leader has located the block, and may be ahead of this server.
            None => {
                backend.query(Freshness::Relayed, find).await.map_err(|_| ReadError::Unavailable)?
            }
            found => found,
        };
        let (block, mut memory) = (found.ok_or(ReadError::NoObject)?, self.client.reservation());
        match memory.resize_within(MEMORY, self.server.limits.handshake_timeout).await {
            true => Ok((block, memory)),
            false => Err(ReadError::Unavailable),
        }
    }
}
