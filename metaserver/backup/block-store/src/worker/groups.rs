//! Moves the data blocks of a group between DataNodes and its object, one after the other.

use metafs_frontend::catalog::Recency;
use metafs_hadoop_client::group_digest::GroupDigest;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::BlockReader;
use metafs_hadoop_proto::hdfs::ChecksumProto;
use metafs_namespace::block_backup::PieceList;
use metafs_namespace::blocks::{Block, Target};
use metafs_types::block_catalog::{DatanodeAddress, Question};
use metafs_types::block_jobs::JobResult;

use super::{Source, Stop, Work, locate, step};
use crate::writer::ObjectWriter;

fn misfit() -> Stop {
    Stop(JobResult::TransferFailed("the job does not name data blocks of a group".into()))
}

impl Work<'_> {
    pub(super) async fn upload_group(
        &self,
        era: u32,
        sources: &[Target],
    ) -> Result<PieceList, Stop> {
        let piece = self.lookup.wanted.piece(0);
        let (mut writer, mut begun) = (ObjectWriter::new(self.shelf(era)?, piece), None);
        for (index, replica) in (0..=u8::MAX).zip(sources) {
            let ((block, _), from) = (self.data_block(index)?, self.address_of(replica).await?);
            let link = step(&from, self.connect(&from, block, Mode::Read)).await?;
            let reader = step(&from, BlockReader::open(link, 0..block.length)).await?;
            let digest: &mut GroupDigest = begun.get_or_insert(self.digest(reader.checksum())?);
            let source = Source::Replica(Box::new((from, reader)));
            let sent = self.transfer(source, &mut writer, &mut |bytes| digest.update(bytes)).await;
            if matches!(sent, Err(Stop(JobResult::CorruptReplica))) {
                return Err(Stop(JobResult::CorruptIndex(index)));
            }
            sent?;
        }
        self.publish(writer, begun.ok_or_else(misfit)?.finish()).await?;
        Ok(PieceList::of(era, piece))
    }

    pub(super) async fn copy_group(
        &self,
        mut writer: ObjectWriter,
        object: Source,
        kind: ChecksumProto,
    ) -> Result<(), Stop> {
        let mut digest = self.digest(kind)?;
        self.transfer(object, &mut writer, &mut |bytes| digest.update(bytes)).await?;
        self.publish(writer, digest.finish()).await
    }

    pub(super) async fn load_group(&self, targets: &[(u8, Target)]) -> Result<JobResult, Stop> {
        for (index, target) in targets {
            let ((block, start), to) = (self.data_block(*index)?, self.address_of(target).await?);
            self.load(&to, block, start).await?;
        }
        Ok(JobResult::Loaded)
    }

    /// Returns its version, and where it starts in the object.
    fn data_block(&self, index: u8) -> Result<(Block, u64), Stop> {
        let striping = self.job.striping.ok_or_else(misfit)?;
        let range = striping.object_ranges(self.job.block.length).nth(index.into());
        self.job.internal(index).zip(range.map(|range| range.start)).ok_or_else(misfit)
    }

    fn digest(&self, kind: ChecksumProto) -> Result<GroupDigest, Stop> {
        let striping = self.job.striping.ok_or_else(misfit)?;
        Ok(GroupDigest::new(kind, striping.data, striping.cell, self.job.block.length))
    }

    async fn address_of(&self, target: &Target) -> Result<DatanodeAddress, Stop> {
        let question = Question { block: self.job.block.id, datanode: Some(target.clone()) };
        locate(&self.catalog.look_up(question, Recency::Any).await?, target)
    }
}
