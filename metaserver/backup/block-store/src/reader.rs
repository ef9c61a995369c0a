//! Finds the object of a block, and reads a range of it ahead of its consumer.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::{StoreError, StoreErrorKind, retry_for};
use metafs_hadoop_client::block_digest::{BlockDigest, BlockSums};
use metafs_namespace::block_backup::{Eras, Mark};
use metafs_namespace::blocks::Block;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio_util::task::AbortOnDropHandle;

use crate::layout::{FRAME, Layout};
use crate::shelf::{Buckets, Shelf};

/// Frames of a request. A stream asks for the whole rest of its block even if it needs one byte,
/// so requests start small, and grow as the consumer reads on.
const MIN_FRAMES: u64 = 8;
const MAX_FRAMES: u64 = 64;
/// Limit of frames that one reader requests ahead.
const MAX_AHEAD: u64 = 384;
/// Frames that all readers of this process may hold beyond [`MIN_FRAMES`] each. None waits for
/// them, so readers that have paused only slow the others down.
static READ_AHEAD: Semaphore = Semaphore::const_new(1024);

/// Why an object gives no bytes.
#[derive(Debug, PartialEq, Eq)]
pub enum ObjectError {
    /// It is missing or damaged.
    Absent,
    Store(StoreError),
}

impl From<StoreError> for ObjectError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// An object that may exist.
#[derive(Debug)]
pub struct Object {
    pub mark: Mark,
    /// False for a guess in a former store, which may be gone, or have been a typing error.
    must_answer: bool,
    shelf: Shelf,
    layout: Layout,
}

impl Object {
    /// Finds the object of a block. If there is only one candidate, it sends no request.
    ///
    /// A block with a good mark has only that object, so no former store can hide its loss.
    pub async fn find(
        (buckets, eras): (&Buckets, &Eras),
        (block, mark): (Block, Option<Mark>),
        retry_time: Duration,
    ) -> Result<Arc<Self>, ObjectError> {
        let mut marks = eras.candidates(&block, mark);
        if marks.first() == mark.as_ref() {
            marks.truncate(1);
        }
        let (mut all, marked) = (Vec::new(), mark.map(|mark| mark.era));
        for mark in marks {
            let is_last = mark.era as usize + 1 == eras.all.len();
            let must_answer = is_last || eras.is_own(mark.era) || marked == Some(mark.era);
            let version = Block { generation_stamp: mark.stamp, length: mark.length, ..block };
            for shelf in buckets.shelves(eras, mark.era)? {
                all.push(Self { mark, must_answer, layout: shelf.layout(version), shelf });
            }
        }
        let found = match all.len() {
            1 => Some(0),
            _ => retry_for(retry_time, || Self::first_present(&all)).await?,
        };
        let mut object = all.swap_remove(found.ok_or(ObjectError::Absent)?);
        object.shelf.retry_time = retry_time;
        Ok(Arc::new(object))
    }

    /// `None` only if each store has answered that must.
    async fn first_present(all: &[Self]) -> Result<Option<usize>, StoreError> {
        let mut result = Ok(None);
        for (index, object) in all.iter().enumerate() {
            match object.stored_sums().await {
                Ok(_) => return Ok(Some(index)),
                Err(ObjectError::Absent) => {}
                Err(ObjectError::Store(error)) if error.kind == StoreErrorKind::Archived => {
                    result = Err(error);
                }
                Err(_) if !object.must_answer => {}
                Err(ObjectError::Store(error)) => result = result.and(Err(error)),
            }
        }
        result
    }

    /// The checksums of the whole object.
    pub async fn stored_sums(&self) -> Result<BlockSums, ObjectError> {
        let bytes = self.shelf.get(&self.layout.name, self.layout.sums_range()).await?;
        self.layout.decode_sums(bytes).ok_or(ObjectError::Absent)
    }

    /// The checksums of the first `length` bytes.
    pub async fn sums(self: Arc<Self>, length: u64) -> Result<BlockSums, ObjectError> {
        let stored = self.stored_sums().await?;
        if length == self.layout.length {
            return Ok(stored);
        }
        let (mut digest, mut reader) = (BlockDigest::new(stored.kind), self.read(0..length));
        while let Some(piece) = reader.next().await? {
            digest.update(&piece);
        }
        Ok(digest.finish())
    }

    pub fn read(self: Arc<Self>, rest: Range<u64>) -> ObjectReader {
        let (first, pending, current) = (rest.start / FRAME, VecDeque::new(), Piece::default());
        ObjectReader { object: self, rest, first, requested: first, pending, current }
    }
}

/// The answer to a request, without the frames that were taken.
#[derive(Default)]
struct Piece {
    bytes: Bytes,
    /// The frame after its last one.
    end: u64,
    _memory: Option<SemaphorePermit<'static>>,
}

pub struct ObjectReader {
    object: Arc<Object>,
    rest: Range<u64>,
    /// The first frame of the range, and the first one without a request.
    first: u64,
    requested: u64,
    pending: VecDeque<AbortOnDropHandle<Result<Piece, StoreError>>>,
    current: Piece,
}

impl ObjectReader {
    /// Returns the part of the next frame that is in the range.
    pub async fn next(&mut self) -> Result<Option<Bytes>, ObjectError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        if self.rest.end > self.object.mark.valid.min(self.object.layout.length) {
            return Err(ObjectError::Absent);
        }
        let frame = self.rest.start / FRAME;
        if frame >= self.current.end {
            self.current = Piece::default();
            self.request(frame);
            if let Some(request) = self.pending.pop_front() {
                let stopped = |_| StoreErrorKind::Server.error("the server stops");
                self.current = request.await.map_err(stopped)??;
            }
        }
        let data = self.object.layout.take_frame(frame, &mut self.current.bytes);
        let (start, end) = (self.rest.start % FRAME, (self.rest.end - frame * FRAME).min(FRAME));
        self.rest.start += end - start;
        Ok(Some(data.ok_or(ObjectError::Absent)?.slice(start as usize..end as usize)))
    }

    /// Requests `frame` unless that was done, and as much after it as the reader has earned.
    fn request(&mut self, frame: u64) {
        let ahead = (4 * (frame - self.first)).clamp(MIN_FRAMES, MAX_AHEAD);
        let last = self.rest.end.div_ceil(FRAME);
        while self.requested < last.min(frame + ahead) {
            let wanted = ahead.min(MAX_FRAMES).min(last - self.requested);
            let memory = READ_AHEAD.try_acquire_many(wanted as u32).ok();
            let count = match memory {
                Some(_) => wanted,
                None if self.pending.is_empty() => wanted.min(MIN_FRAMES),
                None => return,
            };
            let (object, end) = (self.object.clone(), self.requested + count);
            let range = object.layout.range(self.requested..end);
            self.pending.push_back(AbortOnDropHandle::new(tokio::spawn(async move {
                let bytes = object.shelf.get(&object.layout.name, range).await?;
                Ok(Piece { bytes, end, _memory: memory })
            })));
            self.requested = end;
        }
    }
}
