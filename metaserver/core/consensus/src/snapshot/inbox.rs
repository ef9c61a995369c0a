//! Holds the one snapshot that a member is receiving, also between two connections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard, oneshot};
use tokio::time::Instant;

use super::receive::Incoming;
use crate::net::Context;
use crate::net::message::Manifest;

/// Time for which an interrupted snapshot is kept. The next leader may not need to send one.
const KEPT_FOR: Duration = Duration::from_secs(15 * 60);

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Inbox(Mutex<State>);

#[derive(Default)]
struct State {
    newest: Transfer,
    incoming: Option<Incoming>,
    /// `None` also during a verification, which may take longer than a snapshot is kept.
    last_use: Option<Instant>,
    /// Dropping this ends the verification.
    verifying: Option<oneshot::Sender<()>>,
}

/// Identifies a transfer. A connection can break silently, so the next one does not wait for its
/// end, but takes its files over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Transfer(u64);

impl State {
    fn of(&mut self, transfer: Transfer) -> Option<&mut Incoming> {
        let incoming = self.incoming.as_mut().filter(|_| self.newest == transfer)?;
        self.last_use = Some(Instant::now());
        Some(incoming)
    }
}

fn superseded() -> io::Error {
    io::Error::other("a newer snapshot is being received")
}

impl Inbox {
    /// Starts a transfer, and aborts any other one.
    pub async fn begin(&self, context: &Arc<Context>, manifest: Manifest) -> io::Result<Transfer> {
        let mut state = self.0.lock().await;
        state.newest.0 += 1;
        state.verifying = None;
        state.last_use = Some(Instant::now());
        let incoming = match state.incoming.take() {
            Some(former) => former.restart(manifest).await?,
            None => Incoming::begin(context.clone(), manifest).await?,
        };
        state.incoming = Some(incoming);
        Ok(state.newest)
    }

    pub async fn lock(&self, transfer: Transfer) -> io::Result<MappedMutexGuard<'_, Incoming>> {
        MutexGuard::try_map(self.0.lock().await, |state| state.of(transfer))
            .map_err(|_| superseded())
    }

    /// Runs the `verification` of a transfer, and ends the transfer if it succeeds.
    ///
    /// That takes about as long as the transfer, so the connection may break meanwhile. The next
    /// transfer then aborts the verification, and gets the files.
    pub async fn verify(
        &self,
        transfer: Transfer,
        verification: impl Future<Output = io::Result<()>>,
    ) -> io::Result<Incoming> {
        let (verifying, aborted) = oneshot::channel();
        let mut state = self.0.lock().await;
        state.of(transfer).ok_or_else(superseded)?;
        state.last_use = None;
        state.verifying = Some(verifying);
        drop(state);
        tokio::select! {
            // Files that the next transfer changes must not count as damaged.
            biased;
            _ = aborted => return Err(superseded()),
            verified = verification => verified?,
        }
        self.take(transfer).await
    }

    /// Ends a transfer. Nothing of it is kept for the next one.
    pub async fn take(&self, transfer: Transfer) -> io::Result<Incoming> {
        let mut state = self.0.lock().await;
        let is_newest = state.newest == transfer;
        state.incoming.take_if(|_| is_newest).ok_or_else(superseded)
    }

    /// Records that the connection of a transfer has ended.
    pub async fn interrupt(&self, transfer: Transfer) {
        if let Some(incoming) = self.0.lock().await.of(transfer) {
            incoming.hide_progress();
        }
    }

    /// Deletes a snapshot that no leader resumes; soon if the volume is nearly full. Never returns.
    pub async fn expire(&self, context: &Context) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let mut state = self.0.lock().await;
            let Some(unused) = state.last_use.map(|time| time.elapsed()) else { continue };
            let is_full = || (context.space)().is_ok_and(|space| space.too_full(true).is_some());
            if unused >= KEPT_FOR || unused >= CHECK_INTERVAL && is_full() {
                *state = State { newest: state.newest, ..State::default() };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::identity::Identity;
    use crate::net::message::FileEntry;
    use crate::net::testing::{KEY, context, member};
    use crate::snapshot::Kept;
    use crate::space::Space;
    use crate::types::{LogId, SnapshotMeta, Vote};

    fn manifest(names: &[&str]) -> Manifest {
        let last_log_id = Some(LogId::new(RaftLeaderId::new(1, 1), 7));
        let meta = SnapshotMeta { last_log_id, last_membership: Default::default() };
        let files = names.iter().map(|name| FileEntry { name: (*name).into(), length: 10 });
        Manifest::new(Vote::new_committed(1, 1), &meta, files.collect()).unwrap()
    }

    async fn kept_lengths(inbox: &Inbox, transfer: Transfer) -> Vec<u64> {
        let answer = inbox.lock(transfer).await.unwrap().kept();
        Kept::decode_all(&answer).iter().map(|kept| kept.length).collect()
    }

    #[tokio::test]
    async fn the_end_of_a_superseded_connection_does_not_harm_the_next_transfer() {
        let (to, inbox) = (member(KEY, None), Inbox::default());
        let first = inbox.begin(&to.context, manifest(&["b", "c"])).await.unwrap();
        inbox.lock(first).await.unwrap().write_data(b"1234").await.unwrap();

        let second = inbox.begin(&to.context, manifest(&["a", "b"])).await.unwrap();
        assert!(inbox.lock(first).await.is_err() && inbox.take(first).await.is_err());
        inbox.interrupt(first).await;
        assert!(to.context.transfers.receiving().is_some());
        assert_eq!(kept_lengths(&inbox, second).await, [0, 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_transfer_gets_the_files_of_one_that_is_being_verified() {
        let (to, inbox) = (member(KEY, None), Inbox::default());
        let first = inbox.begin(&to.context, manifest(&["a"])).await.unwrap();
        inbox.lock(first).await.unwrap().write_data(b"0123456789").await.unwrap();
        let next = async {
            assert!(is_kept_after(&inbox, &to.context, 2 * KEPT_FOR).await);
            inbox.begin(&to.context, manifest(&["a"])).await.unwrap()
        };
        let (verified, second) = tokio::join!(inbox.verify(first, std::future::pending()), next);
        assert!(verified.is_err());
        assert_eq!(kept_lengths(&inbox, second).await, [10]);
        assert!(inbox.verify(second, async { Ok(()) }).await.is_ok());
    }

    async fn is_kept_after(inbox: &Inbox, context: &Context, time: Duration) -> bool {
        tokio::time::timeout(time, inbox.expire(context)).await.unwrap_err();
        std::fs::read_dir(Identity::incoming_dir(context.identity.dir())).unwrap().count() == 1
    }

    #[tokio::test(start_paused = true)]
    async fn an_interrupted_snapshot_is_deleted_only_if_no_leader_resumes_it() {
        let (to, inbox) = (member(KEY, None), Inbox::default());
        for _ in 0..3 {
            let transfer = inbox.begin(&to.context, manifest(&["a"])).await.unwrap();
            inbox.interrupt(transfer).await;
            assert_eq!(to.context.transfers.receiving(), None);
            assert!(is_kept_after(&inbox, &to.context, KEPT_FOR / 2).await);
        }
        assert!(!is_kept_after(&inbox, &to.context, KEPT_FOR).await);
    }

    #[tokio::test(start_paused = true)]
    async fn an_interrupted_snapshot_gives_way_when_the_volume_fills_up() {
        let (to, inbox) = (member(KEY, None), Inbox::default());
        inbox.begin(&to.context, manifest(&["a"])).await.unwrap();
        let identity = Identity::open(&to.dir.path().join("other")).unwrap();
        let mut full = context(identity, to.context.key.clone());
        full.space = Box::new(|| Ok(Space { free: 150 << 20, total: 10 << 30 }));
        tokio::time::timeout(3 * CHECK_INTERVAL, inbox.expire(&full)).await.unwrap_err();
        assert!(!is_kept_after(&inbox, &to.context, Duration::ZERO).await);
    }
}
