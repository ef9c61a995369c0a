//! Writes files of one block, several at a time on one connection.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use anyhow::{Context as _, ensure};
use metafs_e2e::rpc::create_request;
use metafs_rpc::proto::hdfs::{CompleteResponseProto, ExtendedBlockProto};
use prost::Message as _;

use super::Tree;
use crate::rpc::connection::{Destination, OperationSource};
use crate::rpc::datanodes::DataNodes;
use crate::rpc::requests::{Method, put_number, put_text};
use crate::rpc::responses::find_nested;
use crate::rpc::workloads::file_id;

const BLOCK_LENGTH: u64 = 100 << 20;

/// Makes the calls create, addBlock and complete for each file.
pub struct Writer {
    name: String,
    datanodes: DataNodes,
    methods: [Rc<Method>; 3],
    /// The id and the block of each open file.
    open: RefCell<HashMap<u64, (u64, Option<ExtendedBlockProto>)>>,
}

impl Writer {
    pub fn new(name: String, datanodes: DataNodes) -> Self {
        let create = Method::new("create", &create_request(&name));
        let methods = [create, Method::new("addBlock", &()), Method::new("complete", &())];
        Self { name, datanodes, methods: methods.map(Rc::new), open: RefCell::default() }
    }

    /// Appends the fields behind the path, for the next call of a file.
    pub fn put_rest(&self, file: u64, request: &mut Vec<u8>) -> Rc<Method> {
        let ([create, add_block, complete], open) = (&self.methods, self.open.borrow());
        let Some((id, block)) = open.get(&file) else {
            create.put_rest(request);
            return Rc::clone(create);
        };
        put_text(request, 2, |out| out.extend_from_slice(self.name.as_bytes()));
        let Some(block) = block else {
            put_number(request, 5, *id);
            return Rc::clone(add_block);
        };
        prost::encoding::message::encode(3, block, request);
        put_number(request, 4, *id);
        Rc::clone(complete)
    }

    /// Takes the response to that call. Returns whether the file is closed.
    pub fn accept(&self, file: u64, response: &[u8]) -> anyhow::Result<bool> {
        let mut open = self.open.borrow_mut();
        let next = match open.remove(&file) {
            None => (file_id(response)?, None),
            Some((id, None)) => {
                let block = find_nested(response, &[1, 1]).context("there is no block")?;
                let mut block = ExtendedBlockProto::decode(block)?;
                block.num_bytes = Some(BLOCK_LENGTH);
                self.datanodes.report(&block)?;
                (id, Some(block))
            }
            Some(_) if CompleteResponseProto::decode(response)?.result => return Ok(true),
            Some(unchanged) => unchanged,
        };
        open.insert(file, next);
        Ok(false)
    }
}

/// A client that creates its share of a tree.
pub struct Filler {
    tree: Tree,
    client: u64,
    clients: u64,
    writer: Writer,
}

impl Filler {
    pub fn all(tree: Tree, clients: u64, datanodes: &DataNodes) -> Vec<Self> {
        let writer = |client| Writer::new(format!("filler-{client}"), datanodes.clone());
        (0..clients).map(|client| Self { tree, client, clients, writer: writer(client) }).collect()
    }
}

impl OperationSource for Filler {
    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        let file = number * self.clients + self.client;
        (file < self.tree.files()).then(|| {
            put_text(request, 1, |out| self.tree.put_path(file, out));
            (self.writer.put_rest(number, request), Destination::Active)
        })
    }

    fn next_call(
        &self,
        number: u64,
        step: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        ensure!(step < 100, "a file is not closed after {step} calls");
        let is_closed = self.writer.accept(number, response)?;
        Ok(if is_closed { None } else { self.first_call(number, request) })
    }
}
