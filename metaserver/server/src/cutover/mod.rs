//! The present facts on which a takeover from HDFS rests, beside the record of the move.

pub(crate) mod datanodes;
pub(crate) mod seals;
