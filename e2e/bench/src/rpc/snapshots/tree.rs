//! The trees of the benchmark, and the clients that create and change their files.

use std::rc::Rc;

use metafs_e2e::flood::mkdirs_request;
use metafs_e2e::paths::push_number;
use metafs_e2e::rpc::create_request;
use metafs_rpc::proto::hdfs::{CompleteRequestProto, FsPermissionProto, SetPermissionRequestProto};

use crate::rpc::connection::{Destination, OperationSource};
use crate::rpc::requests::{Method, put_text};
use crate::rpc::workloads::expect_true;

/// Entries of each directory below the root.
const WIDTH: u64 = 100;

/// A prime. Its multiples visit each file of a smaller tree once, in a scattered order.
const STRIDE: u64 = 1_000_000_007;

/// Empty files, named `ROOT/A/B/C`.
#[derive(Clone, Debug)]
pub struct Tree {
    pub root: String,
    pub files: u64,
}

/// What clients do to the files of a tree.
#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// Creates all files, in order.
    Create,
    /// Creates directories in their place.
    Mkdirs,
    /// Gives `mode` to `count` scattered files. Ranges that do not overlap select different files.
    Chmod { first: u64, count: u64, mode: u32 },
}

/// One of the clients that share a [`Work`].
pub struct Client {
    tree: Tree,
    work: Work,
    number: u64,
    clients: u64,
    first_call: Rc<Method>,
    complete: Rc<Method>,
}

impl Tree {
    pub fn clients(&self, work: Work, clients: u64) -> Vec<Client> {
        let client = |number| {
            let client_name = format!("DFSClient_NONMAPREDUCE_{number}_1");
            let first_call = Rc::new(match work {
                Work::Create => Method::new("create", &create_request(&client_name)),
                Work::Mkdirs => Method::new("mkdirs", &mkdirs_request(String::new())),
                Work::Chmod { mode, .. } => {
                    let permission = FsPermissionProto { perm: mode };
                    let request = SetPermissionRequestProto { src: String::new(), permission };
                    Method::new("setPermission", &request)
                }
            });
            let complete = CompleteRequestProto { client_name, ..Default::default() };
            let complete = Rc::new(Method::new("complete", &complete));
            Client { tree: self.clone(), work, number, clients, first_call, complete }
        };
        (0..clients).map(client).collect()
    }
}

impl Client {
    /// The file of an operation. `None`: the work is done.
    fn file(&self, operation: u64) -> Option<u64> {
        let (at, files) = (operation * self.clients + self.number, self.tree.files);
        match self.work {
            Work::Create | Work::Mkdirs => (at < files).then_some(at),
            Work::Chmod { first, count, .. } => {
                (at < count).then(|| (first + at) % files * STRIDE % files)
            }
        }
    }

    fn call(
        &self,
        method: &Rc<Method>,
        operation: u64,
        request: &mut Vec<u8>,
    ) -> Option<(Rc<Method>, Destination)> {
        let file = self.file(operation)?;
        put_text(request, 1, |out| {
            out.extend_from_slice(self.tree.root.as_bytes());
            for name in [file / WIDTH / WIDTH, file / WIDTH % WIDTH, file % WIDTH] {
                out.push(b'/');
                push_number(name, out);
            }
        });
        method.put_rest(request);
        Some((Rc::clone(method), Destination::Active))
    }
}

impl OperationSource for Client {
    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        self.call(&self.first_call, number, request)
    }

    fn next_call(
        &self,
        number: u64,
        step: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        match (self.work, step) {
            (Work::Create, 0) => return Ok(self.call(&self.complete, number, request)),
            (Work::Create | Work::Mkdirs, _) => expect_true(response)?,
            (Work::Chmod { .. }, _) => {}
        }
        Ok(None)
    }
}
