//! Measures how long other clients wait while the server does some work.

use std::cell::Cell;
use std::time::Duration;

use metafs_e2e::flood::mkdirs_request;
use metafs_rpc::proto::hdfs::GetFileInfoRequestProto;
use prost::Message;

use super::calls::{Caller, timed};
use crate::rpc::target::Target;

/// Pause of a client after each call.
const PAUSE: Duration = Duration::from_millis(2);

/// Times in milliseconds.
pub struct Waits {
    pub work: f64,
    pub longest_read: f64,
    pub longest_write: f64,
}

/// Runs `work` beside a client that reads and one that writes, both outside of the trees.
pub async fn during(
    target: &Target,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Waits> {
    let (reader, writer) = (Caller::connect(target).await?, Caller::connect(target).await?);
    let is_done = Cell::new(false);
    let status = || GetFileInfoRequestProto { src: "/".into() };
    let mkdirs = || mkdirs_request(format!("/other/{}", uuid::Uuid::new_v4()));
    let (((), work), longest_read, longest_write) = tokio::try_join!(
        async { timed(work).await.inspect(|_| is_done.set(true)) },
        longest(reader, "getFileInfo", status, &is_done),
        longest(writer, "mkdirs", mkdirs, &is_done),
    )?;
    Ok(Waits { work, longest_read, longest_write })
}

async fn longest<M: Message>(
    mut caller: Caller,
    method: &str,
    request: impl Fn() -> M,
    is_done: &Cell<bool>,
) -> anyhow::Result<f64> {
    let mut longest = 0.0_f64;
    while !is_done.get() {
        longest = longest.max(timed(caller.call::<()>(method, &request())).await?.1);
        tokio::time::sleep(PAUSE).await;
    }
    Ok(longest)
}
