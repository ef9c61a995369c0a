//! The format version of a cluster. `e2e/soak upgrade` tests it with the programs of a release.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{
    CHALLENGE_HEADER, ErrorCode, Format, FormatRange, LearnerRequest, Problem, sign_request,
};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_unformed_cluster};
use metafs_e2e::http::Connection;
use metafs_e2e::replication::{purge_logs, wait_for_snapshot};
use metafs_e2e::server::{Server, ports};
use metafs_e2e::tablestore::{
    KEY_ID, KEY_SECRET, TablestoreEmulator, form_with_backup, restore_of,
};
use metafs_e2e::wait::eventually;
use metafs_e2e::{formats, volume};
use metafs_namespace::export::{Importer, Writer};
use metafs_namespace::settings::TablestoreMode;
use metafs_namespace::{Settings, keys};

fn at_format_3(servers: usize) -> Options {
    Options { servers, format: Some(Format::V3), ..Options::stable_leader() }
}

fn one_server() -> Options {
    Options { servers: 1, ..Options::default() }
}

/// Runs `metactl`, which must fail. Returns its error.
async fn metactl_error(cluster: &Cluster, args: &[&str]) -> anyhow::Result<String> {
    let error = cluster.metactl_ok(args).await.err();
    Ok(error.with_context(|| format!("metactl {args:?} has succeeded"))?.to_string())
}

/// Makes the second server a learner of the first one.
async fn add_learner(cluster: &mut Cluster) -> anyhow::Result<()> {
    let status = cluster.server_mut(1).wait_for_admin_api(TIMEOUT).await?;
    let request = LearnerRequest { node_id: status.node_id, member: status.own };
    cluster.server(0).admin().add_learner(&request).await?;
    Ok(())
}

/// Checks that the format is raised only when this member runs.
async fn ensure_raise_needs(cluster: &mut Cluster, member: usize) -> anyhow::Result<()> {
    cluster.server_mut(member).kill().await?;
    formats::ensure_raise_is_refused(cluster, member).await?;
    let error = metactl_error(cluster, &["format", "raise"]).await?;
    ensure!(error.contains(&cluster.server(member).name()), "{error}");
    cluster.server_mut(member).start()?;
    cluster.wait_until_ready().await?;
    formats::raise(cluster).await
}

#[tokio::test]
async fn a_new_cluster_has_the_newest_format() {
    with_cluster(Options::default(), TIMEOUT * 2, async |cluster| {
        let status = cluster.wait_until_converged().await?;
        ensure!(status.supported_formats == FormatRange::SUPPORTED, "{status:?}");
        formats::wait_for(cluster, Format::NEWEST).await
    })
    .await;
}

#[tokio::test]
async fn the_note_of_authentication_needs_format_6_and_is_hidden_from_released_clients() {
    let options = Options { format: Some(Format::V5), ..one_server() };
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let shown = cluster.server(0).admin().settings().await?;
        let noted = Settings { authenticates: Some(true), ..shown.clone() };
        let refused = cluster.server(0).admin().put_settings(&noted).await;
        ensure!(format!("{refused:?}").contains("needs format version 6"), "{refused:?}");
        formats::raise(cluster).await?;
        cluster.server(0).admin().put_settings(&noted).await?;
        ensure!(cluster.server(0).admin().settings().await? == shown);
        cluster.server(0).admin().put_settings(&shown).await?;
        ensure!(cluster.server(0).admin().settings_with_notes().await? == noted);
        Ok(())
    })
    .await;
}

/// Sends a request without `knows`. Returns the answer, with its signatures.
async fn call_as_0_3_0(
    server: &Server,
    method: &str,
    target: &str,
    body: &str,
) -> anyhow::Result<String> {
    let key = std::fs::read_to_string(server.dir().join("key"))?;
    let mut connection = Connection::open(server.address(ports::ADMIN), TIMEOUT).await?;
    let unsigned = connection.call(b"GET /v1/status HTTP/1.1\r\nHost: h\r\n\r\n").await?;
    let challenge = unsigned.header(CHALLENGE_HEADER.as_str()).context("no challenge")?;
    let (authorization, body) =
        sign_request(&(&key).into(), method, target, challenge, body.as_bytes());
    let head = format!(
        "{method} {target} HTTP/1.1\r\nHost: h\r\nAuthorization: {authorization}\r\n\
         x-metafs-admin-version: 1\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let response = connection.call(&[head.as_bytes(), &body].concat()).await?;
    ensure!(response.status == 200, "{response:?}");
    Ok(String::from_utf8_lossy(&response.body).into_owned())
}

#[tokio::test]
async fn a_released_client_neither_sees_nor_removes_a_newer_setting() {
    let mut options = one_server();
    options.settings.max_open_files_per_user = Some(7);
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let (server, admin) = (cluster.server(0), cluster.server(0).admin());
        for target in ["/v1/settings", "/v1/settings?inherited"] {
            let shown = call_as_0_3_0(server, "GET", target, "").await?;
            ensure!(shown.contains("superuser") && !shown.contains("maxOpenFiles"), "{shown}");
        }
        let changed = Settings { max_directory_items: 99, ..admin.settings().await? };
        ensure!(changed.max_open_files_per_user == Some(7));
        let without = Settings { max_open_files_per_user: None, ..changed.clone() };
        call_as_0_3_0(server, "PUT", "/v1/settings", &serde_json::to_string(&without)?).await?;
        ensure!(admin.settings().await? == changed);
        admin.put_settings(&without).await?;
        ensure!(admin.settings().await? == without);
        Ok(())
    })
    .await;
}

/// Adds contents to an export, so that its import takes several commands.
fn padded(export: &[u8]) -> anyhow::Result<Vec<u8>> {
    let mut importer = Importer::new(Format::V5, usize::MAX);
    importer.push(export)?;
    let mut writer = Writer::new(Format::V5, importer.header().context("no header")?)?;
    let rows = importer.finish()?.rows.into_iter();
    let mut rows = BTreeMap::from_iter(rows.map(|(key, value)| (key.to_vec(), value)));
    rows.extend((1..=10).map(|id| (keys::content(id), keys::encode_raw(&[0; 60_000]))));
    rows.iter().try_for_each(|(key, value)| writer.push(key, value))?;
    Ok(writer.finish()?)
}

#[tokio::test]
async fn the_raise_to_format_6_is_refused_until_the_import_of_an_image_is_complete() {
    let options = || Options { format: Some(Format::V5), ..one_server() };
    with_cluster(options(), TIMEOUT * 3, async |source| {
        let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/hdfs/tokens");
        let file = source.dir().context("no directory")?.join("export").display().to_string();
        source.metactl_ok(["move-in", "import", sample]).await?;
        source.metactl_ok(["export", &file]).await?;
        let whole = padded(&std::fs::read(&file)?)?;

        let cluster = &Cluster::formed(options()).await?;
        std::fs::write(&file, &whole[..whole.len() - 1])?;
        let error = metactl_error(cluster, &["import", &file]).await?;
        ensure!(error.contains("truncated"), "{error}");
        let has_begun =
            async || Ok(cluster.server(0).admin().move_in().await?.importing.then_some(()));
        eventually("the first rows", TIMEOUT, has_begun).await?;
        let error = metactl_error(cluster, &["format", "raise"]).await?;
        ensure!(error.contains("the import of an HDFS image is incomplete"), "{error}");

        std::fs::write(&file, whole)?;
        cluster.metactl_ok(["import", &file]).await?;
        formats::raise(cluster).await
    })
    .await;
}

#[tokio::test]
async fn a_cluster_that_operator_0_1_0_forms_has_format_3_and_metactl_leaves_it_there() {
    let mut options = one_server();
    options.settings.roles_managed_by = Some("MetadataCluster default/demo".into());
    with_cluster(options, TIMEOUT * 2, async |cluster| {
        let error = metactl_error(cluster, &["format", "raise"]).await?;
        ensure!(error.contains("spec.formatVersion of MetadataCluster default/demo"), "{error}");
        formats::wait_for(cluster, Format::V3).await?;
        cluster.metactl_ok(&["format", "raise", "--force"]).await?;
        formats::wait_for(cluster, Format::NEWEST).await
    })
    .await;
}

#[tokio::test]
async fn an_absent_voter_prevents_the_raise() {
    with_cluster(at_format_3(3), TIMEOUT * 3, async |cluster| {
        let follower = cluster.follower().await?;
        ensure_raise_needs(cluster, follower).await
    })
    .await;
}

#[tokio::test]
async fn an_absent_read_replica_prevents_the_raise() {
    let options = Options { observers: 1, ..at_format_3(2) };
    with_unformed_cluster(options, TIMEOUT * 3, async |cluster| {
        cluster.form(&[0]).await?;
        add_learner(cluster).await?;
        cluster.wait_for_roles(&[1]).await?;
        ensure_raise_needs(cluster, 1).await
    })
    .await;
}

#[tokio::test]
async fn a_member_that_gets_the_raise_in_a_snapshot_marks_its_volume() {
    with_unformed_cluster(at_format_3(2), TIMEOUT * 3, async |cluster| {
        cluster.server_mut(1).kill().await?;
        ensure!(volume::format(cluster.server(1))? == Format::OLDEST.0);
        cluster.form(&[0]).await?;
        formats::raise(cluster).await?;
        purge_logs(cluster).await?;
        cluster.server_mut(1).start()?;
        add_learner(cluster).await?;
        wait_for_snapshot(cluster.server(1)).await?;
        formats::wait_for(cluster, Format::NEWEST).await
    })
    .await;
}

#[tokio::test]
async fn metactl_raises_the_format_once_and_never_lowers_it() {
    with_unformed_cluster(one_server(), TIMEOUT * 3, async |cluster| {
        let name = cluster.server(0).name();
        cluster.metactl_ok(["init", "--format", "3", &name]).await?;
        cluster.client().create("/file", b"content", false).await?;
        let before = cluster.wait_until_converged().await?;
        let error = metactl_error(cluster, &["format", "raise", "--to", "99"]).await?;
        ensure!(error.contains("99"), "{error}");
        formats::wait_for(cluster, Format::V3).await?;
        let text = cluster.metactl_ok(["format"]).await?;
        for part in [&*name, &before.version, "Format version 3"] {
            ensure!(text.contains(part), "{part} is missing: {text}");
        }

        let newest = Format::NEWEST;
        for (args, expected) in [
            (&["format", "raise"][..], format!("from 3 to {newest}")),
            (&["format", "raise"], format!("{newest} already")),
            (&["format"], format!("Format version {newest}")),
        ] {
            let text = cluster.metactl_ok(args).await?;
            ensure!(text.contains(&expected), "{args:?}: {text}");
        }
        let error = metactl_error(cluster, &["format", "raise", "--to", "3"]).await?;
        ensure!(error.contains("cannot be lowered"), "{error}");
        // metactl has answered these by itself, so ask the server too.
        for (format, cause) in [(Format::V3, "cannot be lowered"), (Format(99), "not 99")] {
            let refused = cluster.server(0).admin().raise_format(format).await;
            ensure!(format!("{refused:?}").contains(cause), "{refused:?}");
        }
        formats::raise(cluster).await?;
        ensure!(cluster.wait_until_converged().await?.namespace == before.namespace);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_minimum_block_size_needs_format_4() {
    with_cluster(at_format_3(1), TIMEOUT * 2, async |cluster| {
        let (admin, mut client) = (cluster.server(0).admin(), cluster.client());
        let mut create = async |size: u64| {
            let query = format!("op=CREATE&data=true&overwrite=true&blocksize={size}");
            client.call("PUT", "/file", &query, b"content").await
        };
        let settings =
            Settings { generation: 2, min_block_size: Some(4096), ..cluster.settings().clone() };
        let error = admin.put_settings(&settings).await.err().context("the setting is taken")?;
        let error = error.api_error().context("the server does not answer")?;
        ensure!(error.code == ErrorCode::Conflict, "{error:?}");
        ensure!(
            ["minBlockSize", "format version 4"].iter().all(|part| error.message.contains(part)),
            "{error}"
        );
        ensure!(admin.settings().await? == *cluster.settings());
        create(2048).await?;

        formats::raise(cluster).await?;
        admin.put_settings(&settings).await?;
        let error = create(2048).await.err().context("the minimum does not hold")?;
        ensure!(error.to_string().contains("min-block-size"), "{error}");
        create(4096).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn files_from_before_the_raise_count_for_their_owner_also_after_a_restart() {
    let options = Options { format: Some(Format::V5), ..one_server() };
    with_cluster(options, TIMEOUT * 3, async |cluster| {
        cluster.client().create("/file", b"content", false).await?;
        cluster.client().call("PUT", "/file", "op=SETOWNER&owner=bob", b"").await?;
        formats::raise(cluster).await?;
        let mut settings = Settings { generation: 2, ..cluster.settings().clone() };
        settings.max_inline_bytes_per_user = Some(4);
        cluster.server(0).admin().put_settings(&settings).await?;
        cluster.server_mut(0).kill().await?;
        cluster.server_mut(0).start()?;
        cluster.wait_until_ready().await?;
        let cluster = &*cluster;
        let found = eventually("an exceeded limit", TIMEOUT, async || {
            Ok(cluster.server(0).status().await?.vitals.unwrap_or_default().exceeded_limits.pop())
        })
        .await?;
        ensure!(found.holder.as_deref() == Some("user bob") && found.used == 7, "{found:?}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_export_of_a_newer_format_is_imported_only_after_the_raise() {
    with_cluster(one_server(), TIMEOUT * 3, async |source| {
        source.client().create("/file", b"content", false).await?;
        let file = source.server(0).dir().join("export").to_string_lossy().into_owned();
        source.metactl_ok(["export", &file]).await?;

        let target = Cluster::formed(at_format_3(1)).await?;
        let empty = target.wait_until_converged().await?.namespace;
        let error = metactl_error(&target, &["import", &file]).await?;
        ensure!(error.contains(&format!("format version {}", Format::NEWEST.0)), "{error}");
        ensure!(target.wait_until_converged().await?.namespace == empty);
        formats::raise(&target).await?;
        target.metactl_ok(["import", &file]).await?;
        ensure!(target.client().open("/file").await? == b"content");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_backup_of_a_newer_format_is_not_restored() {
    with_cluster(at_format_3(1), TIMEOUT * 4, async |source| {
        let emulator = TablestoreEmulator::start(source.dir().context("no directory")?).await?;
        let backup = emulator.settings(TablestoreMode::AsyncUpload, "raised");
        source.put_credentials(KEY_ID, KEY_SECRET)?;
        source.put_tablestore(2, backup.clone()).await?;
        source.wait_for_backup(TIMEOUT).await?;
        formats::raise(source).await?;
        source.client().create("/file", b"content", false).await?;
        source.wait_for_backup(TIMEOUT).await?;
        source.kill_all().await?;

        let target = form_with_backup(restore_of(backup), at_format_3(1)).await?;
        let problem = eventually("a problem of the restore", TIMEOUT, async || {
            let restore = target.backup_status().await?.recovery.context("there is no restore")?;
            ensure!(restore.problem.is_some(), "{restore:?}");
            Ok(restore.problem)
        })
        .await?;
        ensure!(problem.kind == Problem::NewerFormat, "{problem:?}");
        ensure!(
            problem.message.contains(&format!("format version {}", Format::NEWEST.0)),
            "{problem:?}"
        );
        ensure!(target.wait_until_converged().await?.namespace.files == 0);
        formats::wait_for(&target, Format::V3).await
    })
    .await;
}

#[tokio::test]
async fn a_volume_of_an_unknown_format_is_refused_and_stays_unchanged() {
    with_cluster(one_server(), TIMEOUT * 2, async |cluster| {
        let server = cluster.server_mut(0);
        server.kill().await?;
        std::fs::write(volume::identity_file(server), r#"{"format": 99, "unknown": true}"#)?;
        volume::ensure_refused(server).await
    })
    .await;
}
