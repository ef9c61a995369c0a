//! The clients of the stores, against real servers and without a cluster.

use std::fmt::Debug;
use std::path::Path;

use anyhow::ensure;
use futures::future::join_all;
use metafs_backup::StoreErrorKind::{
    self, BadCredentials, NoBucket, NoCredentials, NoPermission, NoTable, Unreachable,
};
use metafs_backup::objects::IfExists;
use metafs_backup::{Expect, Key, MAX_VALUE, OperationError, Row};
use metafs_backup_stores::{AnyStore, Bucket, Stores};
use metafs_e2e::cluster::TIMEOUT;
use metafs_e2e::minio::Minio;
use metafs_e2e::wait::eventually;
use metafs_namespace::settings::{DirectoryLocation, Location};

use super::azurite::{Azurite, sas_token};

fn row(tag: i64, length: usize) -> Row {
    Row { tag, value: vec![7; length].into() }
}

fn fails<T: Debug>(
    result: Result<T, OperationError>,
    kind: StoreErrorKind,
    text: &str,
) -> anyhow::Result<()> {
    let is_expected = matches!(&result, Err(OperationError::Store(error))
        if error.kind == kind && error.message.contains(text));
    ensure!(is_expected, "expected {kind:?} with {text:?}: {result:?}");
    Ok(())
}

async fn check_rows(store: &AnyStore) -> anyhow::Result<()> {
    for length in [1, MAX_VALUE] {
        store.rows().put(Key::base(1, 1), row(1, length), Expect::Anything).await?;
        ensure!(store.rows().get(Key::base(1, 1)).await? == Some(row(1, length)));
    }
    let keys =
        [(1, 9), (1, 10), (1, 16), (1, 256), (2, 0)].map(|(epoch, n)| Key::journal(epoch, n));
    for key in keys {
        let race =
            join_all((0..4).map(|n| store.rows().put(key, row(1, 100 + n), Expect::Absent))).await;
        let winner = store.rows().get(key).await?.map(|row| row.value.len() - 100);
        let expected = |n| (Some(n) == winner).then_some(()).ok_or(OperationError::ConditionFailed);
        ensure!(winner.is_some() && race == [0, 1, 2, 3].map(expected), "{race:?}");
    }
    assert_eq!(store.rows().list(keys[1], keys[4], 2).await?, [(keys[1], 1), (keys[2], 1)]);
    store.rows().delete(vec![keys[2], Key::journal(7, 7)]).await?;
    assert_eq!(store.rows().get(keys[2]).await?, None);
    assert_eq!(store.rows().list(keys[1], keys[4], 9).await?, [(keys[1], 1), (keys[3], 1)]);

    assert_eq!(store.rows().get(Key::META).await?, None);
    store.rows().put(Key::META, row(1, 1), Expect::Absent).await?;
    for tag in 2..=40 {
        store.rows().put(Key::META, row(tag, 1), Expect::Tag(tag - 1)).await?;
    }
    let late = store.rows().put(Key::META, row(2, 1), Expect::Tag(1)).await;
    assert_eq!(late, Err(OperationError::ConditionFailed));
    assert_eq!(store.rows().get(Key::META).await?, Some(row(40, 1)));
    Ok(())
}

async fn check_parts_and_ranges(bucket: &dyn Bucket) -> anyhow::Result<()> {
    const PART: u64 = 5 << 20;
    let name = "a/blocks/000000000000000a/01/1-2-3";
    let get = |range| bucket.get_range(name.into(), range);
    let parts = bucket.put_parts(name.into()).await?;
    parts.put(1, PART, "bc".into()).await?;
    parts.put(0, 0, vec![b'a'; PART as usize].into()).await?;
    parts.put(1, PART, "bc".into()).await?;
    assert_eq!(get(0..1).await?, None);
    parts.complete(IfExists::Replace).await?;
    assert_eq!(get(PART - 1..PART + 1).await?, Some("ab".into()));
    assert_eq!(get(PART..PART + 9).await?, Some("bc".into()));
    assert_eq!(get(PART + 5..PART + 9).await?, Some("".into()));
    Ok(bucket.delete(vec![name.into()]).await?)
}

/// What every store must do. It has an empty bucket `backups`.
async fn check_store(bucket: &dyn Fn(&str) -> Location, keys: &Path) -> anyhow::Result<()> {
    let missing = Stores::connect(&bucket("missing"), Some(keys.into()))?;
    for create in [true, false] {
        fails(missing.open("a").rows().prepare(create).await, NoBucket, "missing")?;
    }
    fails(missing.open("a").rows().get(Key::base(1, 1)).await, NoBucket, "missing")?;
    fails(missing.prefixes().await, NoBucket, "missing")?;

    let stores = Stores::connect(&bucket("backups"), Some(keys.into()))?;
    let prefixes = ["a", "a/inner", "ab", "team/hdfs-1.0"];
    for prefix in prefixes {
        fails(stores.open(prefix).rows().prepare(false).await, NoTable, prefix)?;
        stores.open(prefix).rows().prepare(true).await?;
    }
    check_rows(&stores.open("a")).await?;
    check_parts_and_ranges(&*stores.clone().bucket().unwrap()).await?;
    assert_eq!(stores.prefixes().await?, prefixes);
    for store in prefixes.map(|prefix| stores.open(prefix)) {
        store.rows().prepare(false).await?;
        store.destroy(&|_| ()).await?;
        fails(store.rows().get(Key::base(1, 1)).await, NoTable, "no backup")?;
    }
    Ok(())
}

#[tokio::test]
async fn a_directory_keeps_lists_and_deletes_backups() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    std::fs::create_dir(dir.path().join("backups"))?;
    let root = dir.path().display();
    let at = |name: &str| Location::Directory(DirectoryLocation { path: format!("{root}/{name}") });
    check_store(&at, dir.path()).await?;
    ensure!(metafs_e2e::volume::files(dir.path())?.is_empty());
    Ok(())
}

/// With `METAFS_FULL` also on Azurite, which takes long to install.
#[tokio::test]
#[ignore = "installs MinIO"]
async fn a_bucket_keeps_lists_and_deletes_backups() -> anyhow::Result<()> {
    let minio = Minio::start().await?;
    check_store(&|name| minio.location_of(name), minio.credentials()).await?;
    if std::env::var_os("METAFS_FULL").is_some() {
        let dir = tempfile::tempdir()?;
        let azurite = Azurite::start(dir.path()).await?;
        let container = |name: &str| {
            std::fs::write(dir.path().join("sasToken"), sas_token(Some(name))).expect("a token");
            azurite.location_of(name)
        };
        for credential in ["accountKey", "sasToken"] {
            println!("Azure with {credential}");
            check_store(&container, dir.path()).await?;
            std::fs::remove_file(dir.path().join(credential))?;
        }
    }
    Ok(())
}

#[tokio::test]
#[ignore = "installs MinIO"]
async fn each_problem_of_access_is_named_and_new_files_end_it() -> anyhow::Result<()> {
    let (minio, dir) = (Minio::start_with(None, true).await?, tempfile::tempdir()?);
    let store = Stores::connect(&minio.location(), Some(dir.path().into()))?.open("p");
    let install = |name| std::fs::copy(minio.credentials().join(name), dir.path().join(name));
    let reports = async |kind, text| {
        eventually(text, TIMEOUT, async || {
            fails(store.rows().prepare(false).await, kind, text).map(Some)
        })
        .await
    };
    reports(NoCredentials, "accessKeyId").await?;
    install("accessKeyId")?;
    std::fs::write(dir.path().join("accessKeySecret"), "wrong")?;
    reports(Unreachable, "ca.crt").await?;
    std::fs::write(dir.path().join("ca.crt"), "text")?;
    reports(NoCredentials, "PEM").await?;
    install("ca.crt")?;
    reports(BadCredentials, "SignatureDoesNotMatch").await?;
    install("accessKeySecret")?;
    reports(NoTable, "s3://backups/p").await?;
    store.rows().prepare(true).await?;
    store.rows().put(Key::META, row(1, 1), Expect::Absent).await?;

    minio.write_limited_credentials(dir.path(), &["s3:GetObject"]).await?;
    reports(NoPermission, "cannot list").await?;
    minio.write_limited_credentials(dir.path(), &["s3:GetObject", "s3:ListBucket"]).await?;
    let read =
        eventually("read access", TIMEOUT, async || Ok(store.rows().get(Key::META).await?)).await?;
    assert_eq!(read, row(1, 1));
    fails(
        store.rows().put(Key::META, row(2, 1), Expect::Tag(1)).await,
        NoPermission,
        "cannot write",
    )?;
    fails(store.rows().delete(vec![Key::base(1, 1)]).await, NoPermission, "cannot delete")?;

    let actions = ["s3:GetObject", "s3:ListBucket", "s3:PutObject"];
    minio.write_limited_credentials(dir.path(), &actions).await?;
    let store = Stores::connect(&minio.location(), Some(dir.path().into()))?.open("p");
    fails(store.destroy(&|_| ()).await, NoPermission, "cannot delete")?;
    Ok(store.rows().put(Key::META, row(2, 1), Expect::Tag(1)).await?)
}
