//! The addresses that clients get, and their order. Nothing connects to these addresses.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT, with_stopped_cluster};
use metafs_e2e::rpc::{Session, create_request};
use metafs_e2e::sessions::Client;
use metafs_e2e::simulated_datanode::Reporter;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs;
use metafs_rpc::proto::hdfs::*;
use serde_json::{Value, json};

/// Starts a server. Returns its ports for Hadoop RPC from inside and from outside.
async fn start(cluster: &mut Cluster) -> anyhow::Result<[SocketAddr; 2]> {
    cluster.server(0).configure("external: {addressesFile: external.json}")?;
    cluster.start_all().await?;
    cluster.form(&[0]).await?;
    cluster.wait_until_ready().await?;
    Ok([cluster.server(0).rpc_address(), cluster.server(0).address(8021)])
}

async fn publish(cluster: &Cluster, datanodes: Value) -> anyhow::Result<()> {
    let server = cluster.server(0);
    let servers = json!({ server.name(): { "host": "server.test", "rpc": 30020 } });
    let file = json!({ "servers": servers, "dataNodes": datanodes });
    std::fs::write(server.config_file().with_file_name("external.json"), file.to_string())?;
    let wanted = Some(serde_json::from_value(file)?);
    eventually("the addresses", TIMEOUT, async || {
        Ok((server.admin().external().await? == wanted).then_some(()))
    })
    .await
}

async fn register(host: &str, number: u32, server: SocketAddr) -> anyhow::Result<Reporter> {
    Reporter::named(Session::new(SUPERUSER), host, number, 1, server).await
}

async fn add_block(
    server: SocketAddr,
    path: &str,
    excluded: &[DatanodeInfoProto],
) -> anyhow::Result<LocatedBlockProto> {
    let mut client = Client::new(&[server]);
    let create = CreateRequestProto { src: path.into(), ..create_request("writer") };
    client.call_active::<()>("create", &create).await?;
    let CreateRequestProto { src, client_name, .. } = create;
    let add = AddBlockRequestProto {
        src,
        client_name,
        exclude_nodes: excluded.into(),
        ..Default::default()
    };
    Ok(client.call_active::<AddBlockResponseProto>("addBlock", &add).await?.block)
}

async fn retry(
    server: SocketAddr,
    path: &str,
    b: ExtendedBlockProto,
    excluded: &[DatanodeInfoProto],
) -> anyhow::Result<LocatedBlockProto> {
    let mut client = Client::new(&[server]);
    let abandon =
        AbandonBlockRequestProto { b, src: path.into(), holder: "writer".into(), file_id: None };
    client.call_active::<()>("abandonBlock", &abandon).await?;
    let (src, client_name) = (abandon.src, abandon.holder);
    let add = AddBlockRequestProto {
        src,
        client_name,
        exclude_nodes: excluded.into(),
        ..Default::default()
    };
    Ok(client.call_active::<AddBlockResponseProto>("addBlock", &add).await?.block)
}

async fn write_file(server: SocketAddr, datanodes: &mut [Reporter]) -> anyhow::Result<()> {
    let last =
        ExtendedBlockProto { num_bytes: Some(1), ..add_block(server, "/file", &[]).await?.b };
    for datanode in datanodes {
        let (block_id, gen_stamp) = (last.block_id, last.generation_stamp);
        datanode.report(vec![BlockProto { block_id, gen_stamp, num_bytes: Some(1) }]).await?;
    }
    let (src, client_name) = ("/file".into(), "writer".into());
    let complete = CompleteRequestProto { src, client_name, last: Some(last), file_id: None };
    Client::new(&[server]).call_active::<()>("complete", &complete).await
}

async fn locate(server: SocketAddr, path: &str) -> anyhow::Result<LocatedBlockProto> {
    let request = GetBlockLocationsRequestProto { src: path.into(), offset: 0, length: 1 };
    let found: GetBlockLocationsResponseProto =
        Client::new(&[server]).call_active("getBlockLocations", &request).await?;
    found.locations.and_then(|mut file| file.blocks.pop()).context("no block")
}

async fn redirect(server: SocketAddr, query: &str) -> anyhow::Result<String> {
    let query = format!("op=OPEN&noredirect=true{query}");
    let answer = webhdfs::Client::of(server, SUPERUSER).call("GET", "/file", &query, b"").await?;
    let answer: Value = serde_json::from_slice(&answer.body)?;
    Ok(answer["Location"].as_str().and_then(|url| url.split('/').nth(2)).context("no URL")?.into())
}

fn in_order(block: &LocatedBlockProto) -> Vec<String> {
    block.locs.iter().map(|own| format!("{}:{}", own.id.ip_addr, own.id.xfer_port)).collect()
}

fn sorted(block: &LocatedBlockProto) -> String {
    Vec::from_iter(std::collections::BTreeSet::from_iter(in_order(block))).join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_client_gets_addresses_that_it_and_its_pipeline_reach() {
    with_stopped_cluster(
        Options { servers: 1, ..Options::default() },
        TIMEOUT * 4,
        async |cluster| {
            let [inside, outside] = start(cluster).await?;
            let web = cluster.server(0).address(9873);
            cluster.client().call("PUT", "/inline", "op=CREATE&data=true", b"inline").await?;
            let mut pods = [register("a", 0, inside).await?, register("b", 1, inside).await?];
            let a = json!({ "host": "a.test", "data": 1, "web": 11 });
            publish(cluster, json!({ "a": a, "b": null })).await?;
            write_file(inside, &mut pods).await?;
            assert_eq!(sorted(&add_block(outside, "/early", &[]).await?), "a.test:1");
            assert_eq!(in_order(&locate(outside, "/file").await?)[0], "a.test:1");
            assert_eq!(redirect(web, "&excludedatanodes=a.test:11").await?, web.to_string());

            publish(cluster, json!({ "a": a, "b": { "host": "2001:db8::2", "data": 2 } })).await?;
            let (of_pods, external) = ("127.0.0.1:9866 127.0.0.1:9867", "[2001:db8::2]:2 a.test:1");
            assert_eq!(sorted(&locate(inside, "/file").await?), of_pods);
            assert_eq!(sorted(&locate(outside, "/file").await?), external);
            assert_eq!(sorted(&locate(inside, "/inline").await?), inside.to_string());
            assert_eq!(sorted(&locate(outside, "/inline").await?), "server.test:30020");
            assert_eq!(redirect(web, "&excludedatanodes=2001:db8::2").await?, "a.test:11");
            assert_eq!(sorted(&add_block(inside, "/in", &[]).await?), of_pods);

            // An exclusion ends when the pod behind the address has changed since the client saw it.
            let mut failed = locate(outside, "/file").await?.locs;
            failed.truncate(1);
            assert_eq!(add_block(outside, "/excluded", &failed).await?.locs.len(), 1);
            failed[0].last_update = Some(1);
            let second = add_block(outside, "/restarted", &failed).await?;
            assert_eq!(sorted(&second), external);
            assert_eq!(retry(outside, "/restarted", second.b, &failed).await?.locs.len(), 1);

            let error =
                register("localhost", 2, outside).await.err().context("it has registered")?;
            ensure!(error.to_string().contains("Set dfs.datanode.hostname"), "{error}");
            register("192.0.2.7", 2, outside).await?;
            assert_eq!(
                sorted(&add_block(inside, "/mixed", &[]).await?),
                format!("192.0.2.7:9868 {external}")
            );
            assert_eq!(
                sorted(&locate(inside, "/mixed").await?),
                format!("{of_pods} 192.0.2.7:9868")
            );
            Ok(())
        },
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_reads_and_writes_on_its_machine_and_else_in_its_zone() {
    with_stopped_cluster(
        Options { servers: 1, ..Options::default() },
        TIMEOUT * 4,
        async |cluster| {
            let ([inside, outside], server) = (start(cluster).await?, cluster.server(0));
            let mut datanodes = Vec::new();
            for number in 1..=3 {
                datanodes.push(register(&format!("192.0.2.{number}"), number, outside).await?);
            }
            write_file(inside, &mut datanodes).await?;
            let on_first = json!({ "version": 1, "machines": {
            "n1": { "zone": "a", "addresses": ["192.0.2.1", "127.0.0.1"] },
            "n2": { "zone": "a", "addresses": ["192.0.2.2"] },
            "n3": { "zone": "b", "addresses": ["192.0.2.3"] },
        } });
            let moved = json!({ "base": 1, "version": 2, "machines": {
            "n1": { "zone": "a", "addresses": ["192.0.2.1"] },
            "n4": { "zone": "b", "addresses": ["127.0.0.1"] },
        } });
            for (update, nearest) in
                [(on_first, &["192.0.2.1", "192.0.2.2"][..]), (moved, &["192.0.2.3"])]
            {
                server.admin().update_machines(&serde_json::from_value(update)?).await?;
                for turn in 0..20 {
                    let read = locate(inside, "/file").await?.locs;
                    assert!(
                        read.iter().zip(nearest).all(|(got, ip)| got.id.ip_addr == *ip),
                        "{read:?}"
                    );
                    let written =
                        add_block(inside, &format!("/{}/{turn}", nearest[0]), &[]).await?;
                    assert_eq!(written.locs[0].id.ip_addr, nearest[0]);
                    assert!(redirect(server.webhdfs_address(), "").await?.starts_with(nearest[0]));
                }
            }
            Ok(())
        },
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_web_ui_gives_outside_visitors_a_configuration_with_external_addresses() {
    let options = Options { servers: 1, ..Options::default() };
    with_stopped_cluster(options, TIMEOUT * 4, async |cluster| {
        let ([inside, _], server) = (start(cluster).await?, cluster.server(0));
        publish(cluster, json!({})).await?;
        let addresses = [inside.to_string(), "server.test:30020".into()];
        for (port, expected) in [(9870, [true, false]), (9873, [false, true])] {
            let url = format!("{}/ui/api/client-file?file=hdfs-site.xml", server.address(port));
            let mut curl = tokio::process::Command::new("curl");
            let output = curl.args(["-sS", "--noproxy", "*", &url]).output().await?;
            let file = String::from_utf8(output.stdout)?;
            assert_eq!(addresses.each_ref().map(|own| file.contains(own)), expected, "{file}");
        }
        Ok(())
    })
    .await;
}
