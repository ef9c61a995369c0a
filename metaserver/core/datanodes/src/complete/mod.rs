//! The decisions about the complete time. The leader's task and the simulation drive them.
//!
//! A *point* is a state of the namespace that may become the complete time. The [`Schedule`] says
//! when to take one. The caller then calls [`Datanodes::begin_point`], lets the journal end a batch,
//! and passes that state to [`Datanodes::fix_point`]. The manager reports when the store has its
//! blocks.

mod schedule;

pub use self::schedule::{Outlook, Schedule, Turn};
use crate::Datanodes;

/// Points may delay clients for one part in so many of the time.
pub(crate) const DELAY_SHARE: u32 = 10;

/// The state that a point stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PointEnd {
    /// Its log index.
    pub index: u64,
    /// The last block id that it has given out.
    pub last_block: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PointState {
    /// This manager has no point.
    #[default]
    Idle,
    Waiting,
    /// The store has all its blocks.
    Stored,
    /// It can never be complete. The text says what the next one waits for.
    GivenUp(&'static str),
}

#[derive(Clone, Debug, Default)]
pub struct PointReport {
    pub state: PointState,
    /// What must happen before a point can begin.
    pub obstacle: Option<&'static str>,
    /// The first of the blocks that the complete time waits for.
    pub blocks: Vec<u64>,
    /// The number of all of them.
    pub block_count: u64,
    pub held_blocks: u64,
    pub held_bytes: u64,
    /// It rises whenever a damaged object is found, so that a quick repair cannot hide one.
    pub damages: u64,
    pub is_damaged: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PointRequest {
    /// It rises with each beginning and each end.
    pub number: u64,
    pub is_active: bool,
    pub end: Option<PointEnd>,
}

impl Datanodes {
    /// Starts to hold blocks for a state that is chosen after this call. It ends a former point.
    pub fn begin_point(&self) {
        self.replace_point(true);
    }

    /// Names that state.
    pub fn fix_point(&self, end: PointEnd) {
        self.with_board(|board| board.point.end = Some(end));
    }

    /// Releases all that is held for the point.
    pub fn end_point(&self) {
        self.replace_point(false);
    }

    fn replace_point(&self, is_active: bool) {
        self.with_board(|board| {
            board.point = PointRequest { number: board.point.number + 1, is_active, end: None };
        });
    }

    /// `None` unless this server leads, and its manager has taken a step.
    pub fn point_report(&self) -> Option<PointReport> {
        let known = self.state.read();
        let board = &known.leadership.as_ref()?.board;
        let (number, report) = board.point_report.clone()?;
        let state = match board.point.is_active {
            false => PointState::Idle,
            true if number == board.point.number => report.state,
            true => PointState::Waiting,
        };
        Some(PointReport { state, ..report })
    }
}
