//! Lets a second thread prepare the next batches of some work.

use std::sync::mpsc;
use std::thread;

use super::Flaw;

/// Limit of the batches that are filled, and wait for their turn.
const WAITING: usize = 4;

/// Calls `fill` on another thread until it returns false, and `take` with each batch, in order.
///
/// `fill` gets used batches back, so that each thread frees only what it has allocated. A batch is
/// also taken if its `fill` has failed, so the error is the same as with one thread.
pub fn ahead<B: Default + Send>(
    mut fill: impl FnMut(&mut B) -> Result<bool, Flaw> + Send,
    mut take: impl FnMut(&B) -> Result<(), Flaw>,
) -> Result<(), Flaw> {
    thread::scope(|scope| {
        let ((filled, batches), (used, spare)) = (mpsc::sync_channel(WAITING), mpsc::channel());
        thread::Builder::new().spawn_scoped(scope, move || {
            loop {
                let mut batch: B = spare.try_recv().unwrap_or_default();
                let has_more = fill(&mut batch);
                let is_last = !matches!(has_more, Ok(true));
                if filled.send((batch, has_more)).is_err() || is_last {
                    return;
                }
            }
        })?;
        for (batch, has_more) in batches {
            take(&batch)?;
            has_more?;
            // It fails after the last batch.
            let _ = used.send(batch);
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_come_in_order_and_the_earlier_error_ends_both_threads() {
        for (fill_fails, take_fails, last, error) in
            [(50, 99, 50, "fill"), (u32::MAX, 20, 20, "take"), (30, 30, 30, "take")]
        {
            let check = |fails: bool, who: &str| match fails {
                true => Err(Flaw::Damaged(who.into())),
                false => Ok(()),
            };
            let (mut count, mut taken) = (0, Vec::new());
            let fill = |batch: &mut u32| {
                count += 1;
                *batch = count;
                check(count == fill_fails, "fill").map(|()| true)
            };
            let result = ahead(fill, |batch| {
                taken.push(*batch);
                check(*batch == take_fails, "take")
            });
            assert_eq!(result.unwrap_err().to_string(), error);
            assert_eq!(taken, Vec::from_iter(1..=last));
        }
    }
}
