//! Tracks the rows of a batch: their results, and which of them have to be sent again.

use super::call::AttemptCounter;
use super::error::{Error, ErrorKind};
use crate::error::Retry;
use crate::operation::Operation;

/// The state of one row.
enum Row<T> {
    /// It has to be sent. `last` is the error of the last attempt, if there was one.
    Pending { counter: AttemptCounter, last: Option<Error> },
    /// It is finished.
    Done(Result<T, Error>),
}

/// The states of all rows of a batch, in their order.
pub(super) struct BatchProgress<T> {
    operation: Operation,
    rows: Vec<Row<T>>,
}

impl<T> BatchProgress<T> {
    pub(super) fn new(operation: Operation, rows: usize) -> Self {
        let rows = (0..rows)
            .map(|_| Row::Pending { counter: AttemptCounter::default(), last: None })
            .collect();
        Self { operation, rows }
    }

    /// Indexes of the rows that have to be sent.
    pub(super) fn pending(&self) -> Vec<usize> {
        let rows = self.rows.iter().enumerate();
        rows.filter(|(_, row)| matches!(row, Row::Pending { .. })).map(|(i, _)| i).collect()
    }

    pub(super) fn is_pending(&self, index: usize) -> bool {
        matches!(self.rows.get(index), Some(Row::Pending { .. }))
    }

    /// Records that a row succeeded.
    pub(super) fn succeed(&mut self, index: usize, value: T) {
        if let Some(row) = self.rows.get_mut(index) {
            *row = Row::Done(Ok(value));
        }
    }

    /// Records a failed attempt. The row stays pending if it may be sent again. Returns true if the
    /// service asks for fewer requests.
    pub(super) fn fail(&mut self, index: usize, kind: ErrorKind, idempotent: bool) -> bool {
        let Some(row) = self.rows.get_mut(index) else {
            return false;
        };
        let Row::Pending { counter, last } = row else {
            return false;
        };
        let retry = kind.retry();
        let error = counter.failed(self.operation, kind);
        let again = match retry {
            Retry::Always { .. } => true,
            Retry::IfIdempotent => idempotent,
            Retry::Never => false,
        };
        if again {
            *last = Some(error);
        } else {
            *row = Row::Done(Err(error));
        }
        retry == Retry::Always { throttled: true }
    }

    /// Ends a pending row with the error of its last attempt.
    pub(super) fn give_up(&mut self, index: usize) {
        let operation = self.operation;
        if let Some(row) = self.rows.get_mut(index)
            && let Row::Pending { last, .. } = row
        {
            let never = || Error::before(operation, ErrorKind::Timeout);
            *row = Row::Done(Err(last.take().unwrap_or_else(never)));
        }
    }

    /// Returns the results. Pending rows end with the error of their last attempt.
    pub(super) fn finish(mut self) -> Vec<Result<T, Error>> {
        for index in 0..self.rows.len() {
            self.give_up(index);
        }
        let done = |row| if let Row::Done(outcome) = row { Some(outcome) } else { None };
        self.rows.into_iter().filter_map(done).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::{ErrorCode, ServiceError};

    fn service(code: ErrorCode) -> ErrorKind {
        ServiceError {
            code,
            raw_code: code.text().to_owned(),
            message: String::new(),
            status: code.status(),
            request_id: String::new(),
        }
        .into()
    }

    #[test]
    fn each_row_has_its_own_result() {
        let mut progress = BatchProgress::new(Operation::BatchWriteRow, 5);
        progress.succeed(0, 'a');
        assert!(progress.fail(1, service(ErrorCode::ServerBusy), false));
        assert!(!progress.fail(2, service(ErrorCode::ConditionCheckFail), true));
        assert!(!progress.fail(3, ErrorKind::Timeout, true));
        assert!(!progress.fail(4, ErrorKind::Timeout, false));
        assert_eq!(progress.pending(), [1, 3]);
        progress.succeed(1, 'b');
        progress.fail(3, service(ErrorCode::ConditionCheckFail), true);
        let rows = progress.finish();
        assert_eq!(rows[0].as_ref().ok(), Some(&'a'));
        assert_eq!(rows[1].as_ref().ok(), Some(&'b'));
        let error = rows[2].as_ref().unwrap_err();
        assert!(error.is_condition_failed() && !error.may_have_applied());
        let error = rows[3].as_ref().unwrap_err();
        assert!(error.is_condition_failed() && error.may_have_applied());
        assert_eq!(error.attempts, 2);
        assert!(rows[4].as_ref().unwrap_err().may_have_applied());
    }
}
