//! The operations that clients perform, as calls of ClientProtocol.

use std::rc::Rc;

use anyhow::{Context as _, bail};
use clap::ValueEnum;
use metafs_e2e::paths::{self, scatter};
use metafs_e2e::rpc::create_request;
use metafs_rpc::proto::hdfs::{
    CompleteRequestProto, DeleteRequestProto, FsPermissionProto, GetBlockLocationsRequestProto,
    GetContentSummaryRequestProto, GetFileInfoRequestProto, GetListingRequestProto,
    MkdirsRequestProto,
};
use serde::Serialize;

use super::connection::{Destination, OperationSource};
use super::requests::{Method, put_number, put_text};
use super::responses::{Field, find_field};

/// Number of files in each directory that is listed.
pub const FILES_PER_DIRECTORY: u64 = 10;

/// Number of files that a client renames, for each operation in flight.
const RENAMED_FILES: u64 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum Operation {
    /// create and complete of an empty file. These are two calls.
    Create,
    /// mkdirs of a new directory.
    Mkdirs,
    /// rename of a file within its directory.
    Rename,
    /// delete of a file.
    Delete,
    /// getFileInfo of a file.
    FileInfo,
    /// getListing of a directory with ten files.
    Listing,
    /// getBlockLocations of an empty file.
    Locations,
    /// getContentSummary of a tree.
    Summary,
    /// getFileInfo, at the observer if there is one. Every tenth operation is a create.
    Mixed,
}

/// What all clients of a load do together.
#[derive(Clone, Debug)]
pub struct Workload {
    pub operation: Operation,
    /// The directory with all files.
    pub root: String,
    /// Number of operations of each client. `None` means that there is no limit.
    pub count: Option<Vec<u64>>,
    pub names: FileNames,
}

/// How the files of a workload are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileNames {
    /// `ROOT/CLIENT/NUMBER`.
    PerClient,
    /// `ROOT/DIRECTORY/NUMBER`, with [`FILES_PER_DIRECTORY`] files in each directory.
    Listed {
        /// Number of files of all clients together.
        files: u64,
    },
    /// The large tree of [`paths`].
    Large {
        /// Number of files of all clients together.
        files: u64,
    },
    /// `ROOT/CLIENT/NUMBER-GENERATION`. Each rename increases the generation.
    Renamed {
        /// Number of files of each client.
        files: u64,
    },
}

impl FileNames {
    /// The names for renames with this number of operations in flight.
    pub fn for_renames(window: u32) -> Self {
        Self::Renamed { files: RENAMED_FILES * u64::from(window) }
    }
}

impl Workload {
    /// Distributes the workload to `count` clients.
    pub fn clients(&self, count: usize) -> Vec<ClientWorkload> {
        (0..count).map(|client| ClientWorkload::new(self, client, count)).collect()
    }
}

/// The part of one client in a [`Workload`].
pub struct ClientWorkload {
    workload: Workload,
    /// Number of this client.
    client: u64,
    /// Number of all clients.
    clients: u64,
    /// Number of operations.
    count: u64,
    methods: Methods,
}

struct Methods {
    create: Rc<Method>,
    complete: Rc<Method>,
    mkdirs: Rc<Method>,
    rename: Rc<Method>,
    delete: Rc<Method>,
    file_info: Rc<Method>,
    listing: Rc<Method>,
    locations: Rc<Method>,
    summary: Rc<Method>,
}

impl Methods {
    fn new(client_name: &str) -> Self {
        Self {
            create: Rc::new(Method::new("create", &create_request(client_name))),
            complete: Rc::new(Method::new(
                "complete",
                // The file id is added to each request. It is in the response to create.
                &CompleteRequestProto {
                    client_name: client_name.to_owned(),
                    ..CompleteRequestProto::default()
                },
            )),
            mkdirs: Rc::new(Method::new(
                "mkdirs",
                &MkdirsRequestProto {
                    masked: FsPermissionProto { perm: 0o755 },
                    create_parent: true,
                    unmasked: Some(FsPermissionProto { perm: 0o777 }),
                    ..MkdirsRequestProto::default()
                },
            )),
            // Has only two paths.
            rename: Rc::new(Method::new("rename", &())),
            delete: Rc::new(Method::new(
                "delete",
                &DeleteRequestProto { src: String::new(), recursive: false },
            )),
            file_info: Rc::new(Method::new("getFileInfo", &GetFileInfoRequestProto::default())),
            listing: Rc::new(Method::new("getListing", &GetListingRequestProto::default())),
            locations: Rc::new(Method::new(
                "getBlockLocations",
                &GetBlockLocationsRequestProto { length: 1 << 30, ..Default::default() },
            )),
            summary: Rc::new(Method::new(
                "getContentSummary",
                &GetContentSummaryRequestProto::default(),
            )),
        }
    }
}

impl ClientWorkload {
    fn new(workload: &Workload, client: usize, clients: usize) -> Self {
        let count = match &workload.count {
            Some(counts) => counts.get(client).copied().unwrap_or(0),
            None => u64::MAX,
        };
        let (client, clients) = (client as u64, clients as u64);
        let methods = Methods::new(&format!("DFSClient_NONMAPREDUCE_{client}_1"));
        Self { workload: workload.clone(), client, clients, count, methods }
    }

    /// Appends the path of a file that this client creates, deletes or renames.
    fn put_own_path(&self, number: u64, out: &mut Vec<u8>) {
        let root = &self.workload.root;
        let client = usize::try_from(self.client).unwrap_or(0);
        match self.workload.names {
            FileNames::PerClient => paths::numbered_file(root, client, number, out),
            FileNames::Renamed { files } => {
                paths::numbered_file(root, client, number % files, out);
                out.push(b'-');
                paths::push_number(number / files, out);
            }
            FileNames::Listed { .. } => {
                self.put_listed_path(number * self.clients + self.client, out);
            }
            FileNames::Large { .. } => paths::file(number * self.clients + self.client, out),
        }
    }

    /// Appends the path of a file for reads.
    fn put_listed_path(&self, file: u64, out: &mut Vec<u8>) {
        let directory = usize::try_from(file / FILES_PER_DIRECTORY).unwrap_or(0);
        paths::numbered_file(&self.workload.root, directory, file % FILES_PER_DIRECTORY, out);
    }

    /// Selects an existing file for a read.
    fn random_file(&self, number: u64) -> u64 {
        let files = match self.workload.names {
            FileNames::Listed { files } | FileNames::Large { files } => files,
            FileNames::PerClient | FileNames::Renamed { .. } => 1,
        };
        scatter(self.client, number) % files.max(1)
    }

    fn put_created_path(&self, number: u64, out: &mut Vec<u8>) {
        if self.workload.operation == Operation::Mixed {
            // Not among the files for reads.
            out.extend_from_slice(self.workload.root.as_bytes());
            let client = usize::try_from(self.client).unwrap_or(0);
            paths::numbered_file("-mixed", client, number, out);
        } else {
            self.put_own_path(number, out);
        }
    }

    fn create(&self, number: u64, request: &mut Vec<u8>) -> (Rc<Method>, Destination) {
        let method = &self.methods.create;
        let method = put_request(method, request, |out| self.put_created_path(number, out));
        (method, Destination::Active)
    }

    /// Whether the client creates all files of a tree, and this operation is behind the last one.
    fn is_behind_last_file(&self, number: u64) -> bool {
        let files = match self.workload.names {
            FileNames::Listed { files } | FileNames::Large { files } => files,
            FileNames::PerClient | FileNames::Renamed { .. } => return false,
        };
        number.saturating_mul(self.clients).saturating_add(self.client) >= files
    }

    /// Whether this operation creates a file.
    fn is_create(&self, number: u64) -> bool {
        match self.workload.operation {
            Operation::Create => true,
            Operation::Mixed => number % 10 == 9,
            _ => false,
        }
    }
}

/// Appends a request with one path.
fn put_request(
    method: &Rc<Method>,
    request: &mut Vec<u8>,
    put_path: impl FnOnce(&mut Vec<u8>),
) -> Rc<Method> {
    put_text(request, 1, put_path);
    method.put_rest(request);
    Rc::clone(method)
}

impl OperationSource for ClientWorkload {
    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        if number >= self.count {
            return None;
        }
        let methods = &self.methods;
        let root = self.workload.root.as_bytes();
        let (method, destination) = match self.workload.operation {
            Operation::Create if self.is_behind_last_file(number) => return None,
            Operation::Create => return Some(self.create(number, request)),
            Operation::Mixed if self.is_create(number) => {
                return Some(self.create(number, request));
            }
            Operation::Mkdirs | Operation::Delete => {
                let is_mkdirs = self.workload.operation == Operation::Mkdirs;
                let method = if is_mkdirs { &methods.mkdirs } else { &methods.delete };
                let put_path = |out: &mut Vec<u8>| self.put_own_path(number, out);
                (put_request(method, request, put_path), Destination::Active)
            }
            Operation::Rename => {
                let FileNames::Renamed { files } = self.workload.names else { return None };
                put_text(request, 1, |out| self.put_own_path(number, out));
                put_text(request, 2, |out| self.put_own_path(number + files, out));
                (Rc::clone(&methods.rename), Destination::Active)
            }
            Operation::FileInfo | Operation::Mixed | Operation::Locations => {
                let is_locations = self.workload.operation == Operation::Locations;
                let method = if is_locations { &methods.locations } else { &methods.file_info };
                let file = self.random_file(number);
                let put_path = |out: &mut Vec<u8>| self.put_listed_path(file, out);
                (put_request(method, request, put_path), Destination::Observer)
            }
            Operation::Listing => {
                let directory = self.random_file(number) / FILES_PER_DIRECTORY;
                let put_path = |out: &mut Vec<u8>| {
                    out.extend_from_slice(root);
                    out.push(b'/');
                    paths::push_number(directory, out);
                };
                (put_request(&methods.listing, request, put_path), Destination::Observer)
            }
            Operation::Summary => {
                let put_path = |out: &mut Vec<u8>| out.extend_from_slice(root);
                (put_request(&methods.summary, request, put_path), Destination::Observer)
            }
        };
        Some((method, destination))
    }

    fn next_call(
        &self,
        number: u64,
        step: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        let is_create = self.is_create(number);
        match self.workload.operation {
            _ if is_create && step == 0 => {
                let file_id = file_id(response)?;
                let complete = &self.methods.complete;
                let method =
                    put_request(complete, request, |out| self.put_created_path(number, out));
                put_number(request, 4, file_id);
                return Ok(Some((method, Destination::Active)));
            }
            Operation::Create | Operation::Mkdirs | Operation::Rename | Operation::Delete => {
                expect_true(response)?;
            }
            Operation::Mixed if is_create => expect_true(response)?,
            Operation::FileInfo
            | Operation::Listing
            | Operation::Locations
            | Operation::Summary
            | Operation::Mixed => {
                if response.is_empty() {
                    bail!("the path does not exist");
                }
            }
        }
        Ok(None)
    }
}

/// Checks a response whose only field is a boolean.
pub fn expect_true(response: &[u8]) -> anyhow::Result<()> {
    match find_field(response, 1)? {
        Some(Field::Number(1)) => Ok(()),
        _ => bail!("the result is false"),
    }
}

/// Returns the file id in the response to create.
pub fn file_id(response: &[u8]) -> anyhow::Result<u64> {
    let Some(Field::Bytes(status)) = find_field(response, 1)? else { bail!("no file status") };
    let Some(Field::Number(id)) = find_field(status, 13)? else { bail!("no file id") };
    Some(id).filter(|id| *id > 0).context("the file id is 0")
}

#[cfg(test)]
mod tests {
    use metafs_e2e::rpc::CREATE;
    use metafs_rpc::proto::hdfs::{
        CreateRequestProto, CreateResponseProto, HdfsFileStatusProto, RenameRequestProto,
    };
    use prost::Message as _;

    use super::*;

    /// The workload of the last of three clients.
    fn last_client(operation: Operation, names: FileNames) -> ClientWorkload {
        let workload = Workload { operation, root: "/r".to_owned(), names, count: None };
        workload.clients(3).pop().expect("three clients")
    }

    #[test]
    fn complete_has_the_file_id_from_the_response_to_create() {
        let client = last_client(Operation::Create, FileNames::PerClient);
        let mut request = Vec::new();
        let (method, destination) = client.first_call(7, &mut request).expect("has more");
        assert_eq!((method.name(), destination), ("create", Destination::Active));
        let created = CreateRequestProto::decode(&request[..]).expect("a request");
        assert_eq!((created.src.as_str(), created.create_flag), ("/r/2/7", CREATE));
        let fs = HdfsFileStatusProto { file_id: Some(16_400), ..HdfsFileStatusProto::default() };
        let response = CreateResponseProto { fs: Some(fs) }.encode_to_vec();
        request.clear();
        let next = client.next_call(7, 0, &response, &mut request).expect("a valid response");
        assert_eq!(next.map(|(method, _)| method.name()), Some("complete"));
        let completed = CompleteRequestProto::decode(&request[..]).expect("a request");
        assert_eq!((completed.src.as_str(), completed.file_id), ("/r/2/7", Some(16_400)));
        assert_eq!(completed.client_name, created.client_name);
        assert!(client.next_call(7, 1, &[8, 1], &mut request).expect("true").is_none());
        assert!(client.next_call(7, 1, &[8, 0], &mut request).is_err());
        assert!(client.next_call(7, 0, &[], &mut request).is_err());
    }

    #[test]
    fn each_rename_starts_from_the_name_of_the_last_one() {
        let client = last_client(Operation::Rename, FileNames::Renamed { files: 16 });
        let paths = |number| {
            let mut request = Vec::new();
            client.first_call(number, &mut request).expect("has more");
            let RenameRequestProto { src, dst } =
                RenameRequestProto::decode(&request[..]).expect("a request");
            (src, dst)
        };
        assert_eq!(paths(3), ("/r/2/3-0".to_owned(), "/r/2/3-1".to_owned()));
        assert_eq!(paths(19), ("/r/2/3-1".to_owned(), "/r/2/3-2".to_owned()));
    }

    #[test]
    fn clients_create_each_file_of_a_tree_once() {
        let names = FileNames::Listed { files: 20 };
        let operation = Operation::Create;
        let workload = Workload { operation, root: "/r".to_owned(), names, count: None };
        let mut created = Vec::new();
        for client in workload.clients(3) {
            let mut request = Vec::new();
            let mut number = 0;
            while client.first_call(number, &mut request).is_some() {
                created.push(CreateRequestProto::decode(&request[..]).expect("a request").src);
                request.clear();
                number += 1;
            }
        }
        created.sort();
        created.dedup();
        assert_eq!(
            (created.len(), created[0].as_str(), created[19].as_str()),
            (20, "/r/0/0", "/r/1/9")
        );
    }

    #[test]
    fn a_missing_file_is_an_error() {
        let client = last_client(Operation::FileInfo, FileNames::Listed { files: 20 });
        assert!(client.next_call(0, 0, &[], &mut Vec::new()).is_err());
    }
}
