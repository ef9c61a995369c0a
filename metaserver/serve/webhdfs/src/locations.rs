//! GETFILEBLOCKLOCATIONS and GET_BLOCK_LOCATIONS, for clients that schedule work close to the data.
//!
//! An inline file has one block, whose host is the server that answers.

use std::time::Instant;

use http::uri::Authority;
use metafs_auth::Token;
use metafs_datanodes::Location;
use metafs_datanodes::placement::DEFAULT_RACK;
use metafs_frontend::replicas::BlockAccess;
use metafs_frontend::{Backend, Freshness, file_end};
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_proto::common::TokenProto;
use metafs_namespace::FsError;
use metafs_namespace::blocks::{Block, FileBlock, INLINE_POOL};
use metafs_namespace::storage_policy::StoragePolicy;

use crate::error::WebHdfsError;
use crate::json::blocks::{self, Host, LocatedBlock, LocatedFile};
use crate::ops::Op;
use crate::redirect;
use crate::request::{Call, Outcome};

pub(crate) async fn run(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let offset = call.params.long("offset", 0, i64::MAX)?.unwrap_or(0).unsigned_abs();
    let length = call.params.long("length", 0, i64::MAX)?.map_or(u64::MAX, i64::unsigned_abs);
    let server = redirect::authority(call)?;
    let (status, mut file, policy, pool) = call
        .backend()
        .query(Freshness::Linearizable, |view| {
            let status = view.read(&call.caller, &call.path, 0, Some(0))?.status;
            let file = view.file_blocks(&call.caller, &call.path, offset, length)?;
            let policy = view.policy_of(status.file_ref())?;
            Ok((status, file, policy, view.block_pool()?))
        })
        .await?;
    call.backend().record_access(&call.caller.user, &call.path).await;
    let pool = pool.filter(|_| !file.layout.is_inline()).map(|pool| pool.pool_id);
    let blocks = file.blocks.iter().map(|(_, block)| block);
    metafs_frontend::await_former_leaders_blocks(call.backend(), blocks).await;
    let is_last_block_complete = match &file.last {
        Some(_) => file_end::is_last_block_complete(&file),
        None => file.length > 0 && !file.under_construction,
    };
    if file.has_inline_content() {
        let block = Block { id: status.inode, generation_stamp: 0, length: file.length };
        file.last = Some((0, FileBlock::committed(block)));
        file.blocks.extend(file.last.clone().filter(|_| offset < status.length && length > 0));
    }
    let (datanodes, now) = (call.backend().datanodes(), Instant::now());
    if pool.is_some() {
        file.blocks.iter().try_for_each(|(_, block)| check_located(call.backend(), block, now))?;
    }
    let access = pool.as_ref().filter(|_| call.op == Op::GetBlockLocations);
    let access = access.map(|_| BlockAccess::of(call.backend())).transpose()?;
    let locate = |(offset, block): &(u64, FileBlock)| {
        let (hosts, is_corrupt) = match pool {
            Some(_) => {
                let mut locations = metafs_frontend::locate(datanodes, block, now);
                if block.striping.is_none() {
                    datanodes.sort_for(call.position(), &mut locations);
                }
                let is_corrupt = metafs_frontend::is_corrupt(block, &locations);
                (locations.into_iter().map(|own| host(call, own)).collect(), is_corrupt)
            }
            None => (vec![own_host(&server, policy)], false),
        };
        let token = access.as_ref().zip(pool.as_ref()).map(|(access, pool)| {
            access.token(&call.caller.user, pool, block.block.id, Mode::Read)
        });
        let TokenProto { identifier, password, kind, service } = token.unwrap_or_default();
        let token = Token { identifier, password, kind, service }.to_url();
        LocatedBlock { offset: *offset, block: file.clip(*offset, block), hosts, is_corrupt, token }
    };
    let located = LocatedFile {
        pool: pool.as_deref().unwrap_or(INLINE_POOL),
        length: file.length,
        under_construction: file.under_construction,
        is_last_block_complete,
        blocks: file.blocks.iter().map(locate).collect(),
        last: file.last.as_ref().map(locate),
    };
    Ok(Outcome::json(match call.op {
        Op::GetBlockLocations => blocks::located_blocks(&located),
        _ => blocks::block_locations(&located),
    }))
}

/// Makes the client retry if a block may be on DataNodes that have not reported since the start.
fn check_located(backend: &dyn Backend, block: &FileBlock, now: Instant) -> Result<(), FsError> {
    if metafs_frontend::is_report_due(backend, block.block.id)
        && metafs_frontend::lacks_locations(backend.datanodes(), block, now)
    {
        metafs_frontend::check_reported(backend)?;
    }
    Ok(())
}

fn host(call: &Call<'_>, Location { datanode, kind, .. }: Location) -> Host {
    let registration = call.reachable(&datanode.registration);
    let ip = match registration.host_name == datanode.registration.host_name {
        true => registration.ip.to_string(),
        false => registration.host_name.clone(),
    };
    Host {
        name: registration.host_name,
        ip,
        uuid: registration.uuid,
        rack: datanode.rack,
        storage_type: kind.name(),
        data_port: registration.data_port,
        http_port: registration.http_port,
        https_port: registration.https_port,
        rpc_port: registration.rpc_port,
    }
}

fn own_host(server: &Authority, policy: StoragePolicy) -> Host {
    let port = server.port_u16().unwrap_or(80).into();
    Host {
        name: server.host().to_owned(),
        ip: server.host().to_owned(),
        uuid: INLINE_POOL.to_owned(),
        rack: DEFAULT_RACK.to_owned(),
        storage_type: policy.type_of(0).name(),
        data_port: port,
        http_port: port,
        https_port: 0,
        rpc_port: 0,
    }
}
