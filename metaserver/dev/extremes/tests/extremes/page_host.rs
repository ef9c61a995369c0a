//! Gives the web UI the rows in memory. [`crate::member`] calls the routes that need a member.

use std::future::ready;
use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_auth::Visitor;
use metafs_client_config::ClientConfig;
use metafs_datanodes::Datanodes;
use metafs_frontend::groups::GroupSource;
use metafs_frontend::{Backend, Freshness, Role, Security};
use metafs_namespace::{Caller, FsError, Mutation, Reply, Settings};
use metafs_tls::Tls;
use metafs_types::{Status, Top};
use metafs_web_page::{Host, Leader, Scan};

pub struct PageHost(pub Arc<dyn Backend>);

impl Host for PageHost {
    fn settings(&self) -> Result<Arc<Settings>, FsError> {
        self.0.settings()
    }

    fn security(&self) -> &Security {
        self.0.security()
    }

    fn groups(&self) -> Option<&dyn GroupSource> {
        None
    }

    fn tls(&self) -> Option<&Tls> {
        None
    }

    fn role(&self) -> Role {
        self.0.ha_state()
    }

    fn leader(&self) -> Option<Leader> {
        Some(Leader::ThisServer)
    }

    fn datanodes(&self) -> &Datanodes {
        self.0.datanodes()
    }

    fn status(&self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(ready(None))
    }

    fn status_of<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Option<Status>> {
        Box::pin(ready(None))
    }

    fn client_config<'a>(&'a self, _: &'a Visitor) -> BoxFuture<'a, Result<ClientConfig, FsError>> {
        unreachable!("only a member has it")
    }

    fn cluster_ids(&self) -> [Option<String>; 2] {
        [None, None]
    }

    fn loads(&self, _: u32) -> BoxFuture<'_, Vec<(String, Option<Top>)>> {
        Box::pin(ready(Vec::new()))
    }

    fn catch_up(&self) -> BoxFuture<'_, Result<(), FsError>> {
        Box::pin(self.0.catch_up(Freshness::Relayed))
    }

    fn mutate<'a>(
        &'a self,
        caller: &'a Caller,
        mutation: Mutation,
    ) -> BoxFuture<'a, Result<Reply, FsError>> {
        self.0.mutate_or_relay(caller, mutation)
    }

    fn scan(&self, scan: Scan<'_>) -> Result<(), FsError> {
        self.0.applied_once(scan)
    }
}
