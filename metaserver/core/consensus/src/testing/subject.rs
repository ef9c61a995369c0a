//! What the test cluster runs in this crate: nodes that replicate [`Words`].

use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_128;

use super::words::Words;
use crate::{Node, NodeConfig, ProposeError, StartError, Volume};

pub type Command = Vec<u8>;

/// The reply is an error if it belongs to another command.
pub type Applied = crate::Applied<Result<(), Bytes>>;

pub struct Replica {
    node: Arc<Node>,
    pub words: Arc<Words>,
}

impl Deref for Replica {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl Replica {
    pub async fn propose(&self, command: Command) -> Result<Applied, ProposeError> {
        let applied = self.node.propose(command.clone()).await?;
        let reply: Bytes = *applied.reply.downcast().unwrap();
        Ok(Applied { index: applied.index, reply: (reply == command).then_some(()).ok_or(reply) })
    }
}

pub async fn start_replica(dir: &Path, config: NodeConfig) -> Result<Arc<Replica>, StartError> {
    let volume = Volume::open(dir)?;
    let words = Words::open(&volume);
    Ok(Arc::new(Replica { node: Node::start(config, volume, words.clone()).await?, words }))
}

pub fn add(word: &str) -> Command {
    word.into()
}

pub fn settings(generation: u64) -> Command {
    add(&format!("settings {generation}"))
}

pub fn exists(replica: &Replica, word: &str) -> bool {
    replica.words.all().contains(word.as_bytes())
}

pub fn checksum(replica: &Replica) -> u128 {
    replica.words.all().iter().fold(0, |sum, word| sum ^ xxh3_128(word))
}
