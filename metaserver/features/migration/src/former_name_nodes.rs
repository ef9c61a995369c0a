//! Looks for a NameNode that runs again after the takeover.
//!
//! Only its seal stops it, and anybody on its host can take that off. A DataNode that obeys it then
//! deletes all newer blocks. The servers cannot prevent that, so they raise an alarm.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use metafs_hadoop_client::rpc::Listener;
use metafs_namespace::move_in::Phase;
use metafs_server_member::duty::{Duty, IDLE_PAUSE, Step, Term};

use crate::state::{Member, MigrationState};

const INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct FormerNameNodes;

impl Duty<MigrationState> for FormerNameNodes {
    const NAME: &'static str = "the watch of the former NameNodes";

    async fn lead(&mut self, member: &Member, _: Term) -> Step {
        let record = member.node.view(|view| view.move_in())??;
        // After the finalization, another HDFS may get these addresses.
        let Some(record) = record.filter(|record| record.phase == Phase::TakenOver) else {
            return self.follow(member).await;
        };
        let listeners = join_all(record.addresses.values().map(|it| Listener::at(it))).await;
        let all = record.addresses.into_keys().zip(listeners);
        let running =
            BTreeSet::from_iter(all.filter(|(_, it)| *it == Listener::Hadoop).map(|(id, _)| id));
        let mut known = member.server.running_name_nodes().lock();
        for name_node in running.difference(&known) {
            tracing::error!(name_node, "a NameNode of the former HDFS is running; stop it");
        }
        *known = running;
        Ok(INTERVAL)
    }

    async fn follow(&mut self, member: &Member) -> Step {
        member.server.running_name_nodes().lock().clear();
        Ok(IDLE_PAUSE)
    }
}
