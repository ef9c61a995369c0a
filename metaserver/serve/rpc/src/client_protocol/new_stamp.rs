//! Gives a block a new generation stamp for a client that may append without one, as Go's does.
//!
//! [`metafs_namespace::View::needs_new_stamp`] says when and why.

use std::time::{Duration, Instant};

use metafs_namespace::blocks::FileBlock;
use metafs_namespace::command::Mutation;
use metafs_namespace::reply::FileEnd;
use metafs_namespace::{ErrorKind, FsError};

use crate::call::Call;
use crate::error::RpcError;

/// Starts the name of Hadoop's client, which takes a new stamp before it appends a byte.
const HADOOP_CLIENT: &str = "DFSClient_";
/// It allows for a second attempt of the recovery.
const TIMEOUT: Duration = Duration::from_secs(40);
const INTERVAL: Duration = Duration::from_millis(50);

/// Refuses an append if [`renew`] would give the file the bytes of another history's replica.
pub(super) fn check(call: &Call<'_>, last: &FileBlock, holder: &str) -> Result<(), FsError> {
    let (backend, block) = (call.backend(), last.block);
    if !holder.starts_with(HADOOP_CLIENT)
        && backend.applied(|view| Ok(view.needs_new_stamp(last)?))?
        && backend.datanodes().has_later_replica(&block, Instant::now())
    {
        let message = format!("{block} still has a replica from before a restore; retry");
        return Err(FsError::new(ErrorKind::Retriable, message));
    }
    Ok(())
}

/// Recovers the lease that `holder` has just got, if the last block needs a new stamp.
/// Returns true if the file must be opened again.
pub(super) async fn renew(call: &Call<'_>, inode: u64, holder: &str) -> Result<bool, RpcError> {
    if holder.starts_with(HADOOP_CLIENT) {
        return Ok(false);
    }
    let Some(writer) = writer_of_old_stamp(call, inode)? else { return Ok(false) };
    // A repeated call may find the lease with the recovery, or with another client.
    if writer == holder {
        let path = format!("/.reserved/.inodes/{inode}");
        call.write(Mutation::RecoverLease { path, holder: writer }).await?;
    }
    let started = Instant::now();
    while writer_of_old_stamp(call, inode)?.is_some() {
        if started.elapsed() >= TIMEOUT {
            let message = "Cannot append yet: the DataNodes have not given the last block a new \
                           generation stamp. Try again later.";
            return Err(FsError::new(ErrorKind::Io, message.to_owned()).into());
        }
        tokio::time::sleep(INTERVAL).await;
    }
    Ok(true)
}

fn writer_of_old_stamp(call: &Call<'_>, inode: u64) -> Result<Option<String>, FsError> {
    call.backend().applied(|view| match view.file_end(inode)? {
        Some(FileEnd { file, last: Some(last), .. })
            if last.is_being_written() && view.needs_new_stamp(&last)? =>
        {
            Ok(file.lease.map(|open| open.holder.into_string()))
        }
        _ => Ok(None),
    })
}
