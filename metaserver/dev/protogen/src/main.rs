//! Generates the Rust types of wire protocols from `.proto` files. Run it in the repository's root:
//! `cargo run -p metafs-protogen` writes the types, and with `--check` it only compares them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use prost_build::{Config, Module};

/// A crate with definitions in `proto/` and generated types in `src/proto/`.
struct ProtocolCrate {
    path: &'static str,
    /// The `bytes` fields that share the buffer from which they are decoded. Others are vectors.
    shared: &'static [&'static str],
    /// Large fields that are mostly absent.
    boxed: &'static [&'static str],
}

const CRATES: [ProtocolCrate; 2] = [
    ProtocolCrate {
        path: "metaserver/hadoop/hadoop-proto",
        shared: &[
            ".hadoop.common.RpcRequestHeaderProto.clientId",
            ".hadoop.common.RpcResponseHeaderProto.clientId",
            ".hadoop.hdfs.datanode.StorageBlockReportProto.blocksBuffers",
        ],
        boxed: &[
            ".hadoop.common.RpcRequestHeaderProto.callerContext",
            ".hadoop.hdfs.HdfsFileStatusProto.locations",
            ".hadoop.hdfs.HdfsFileStatusProto.fileEncryptionInfo",
            ".hadoop.hdfs.HdfsFileStatusProto.ecPolicy",
        ],
    },
    ProtocolCrate { path: "metaserver/backup/tablestore", shared: &["."], boxed: &[] },
];

fn main() -> Result<ExitCode> {
    let check = match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => false,
        [flag] if flag == "--check" => true,
        _ => {
            eprintln!("usage: metafs-protogen [--check]");
            return Ok(ExitCode::from(2));
        }
    };
    let mut stale = false;
    for protocols in &CRATES {
        for (path, code) in generate(protocols)? {
            if fs::read_to_string(&path).is_ok_and(|present| present == code) {
                continue;
            }
            if check {
                eprintln!("{} is stale: run `cargo run -p metafs-protogen`", path.display());
                stale = true;
            } else {
                fs::write(&path, code).with_context(|| path.display().to_string())?;
                println!("wrote {}", path.display());
            }
        }
    }
    Ok(if stale { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Returns the generated files, one for each protobuf package.
fn generate(protocols: &ProtocolCrate) -> Result<BTreeMap<PathBuf, String>> {
    let definitions = Path::new(protocols.path).join("proto");
    let entries = fs::read_dir(&definitions)
        .with_context(|| format!("{}: not in the repository's root?", definitions.display()))?;
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    // The order of the generated types must not depend on the file system.
    files.sort();
    let descriptors = protox::compile(files, [&definitions])?;
    let packages = descriptors
        .file
        .into_iter()
        .map(|file| (Module::from_protobuf_package_name(file.package()), file))
        .collect();
    let mut config = Config::new();
    for field in protocols.boxed {
        config.boxed(field);
    }
    let modules = config.bytes(protocols.shared).generate(packages)?;
    let output = Path::new(protocols.path).join("src/proto");
    let path = |module: Module| output.join(module.to_file_name_or("root"));
    Ok(modules.into_iter().map(|(module, code)| (path(module), code)).collect())
}
