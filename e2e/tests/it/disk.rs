//! The simulated disk, used through the kernel like a real one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use metafs_e2e::disk::{Disk, Lost};
use rustix::fs::{FallocateFlags, OFlags, fallocate, statvfs};
use tempfile::TempDir;

fn mount() -> (Disk, TempDir) {
    let dir = TempDir::new().expect("a temporary directory");
    (Disk::mount(dir.path()).expect("this test needs root and /dev/fuse"), dir)
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("listed").map(|entry| entry.expect("an entry"));
    let mut names: Vec<_> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
#[ignore = "needs root and /dev/fuse"]
fn a_power_loss_drops_unsynced_content_and_names() -> io::Result<()> {
    let (mut disk, dir) = mount();
    let dir = dir.path();
    let mut log = File::create(dir.join("log"))?;
    log.write_all(b"synced")?;
    log.sync_data()?;
    sync(dir)?;
    log.write_all(b", and not synced")?;
    fs::write(dir.join("new"), "not synced")?;
    assert_eq!(fs::read(dir.join("log"))?, b"synced, and not synced");
    drop(log);

    assert_eq!(disk.lose_power(None)?, Lost { pages: 2, changes: 1 });
    assert_eq!(names(dir), ["log"]);
    assert_eq!(fs::read(dir.join("log"))?, b"synced");
    Ok(())
}

#[test]
#[ignore = "needs root and /dev/fuse"]
fn a_power_loss_after_ignored_syncs_drops_everything() -> io::Result<()> {
    let (mut disk, dir) = mount();
    disk.ignore_syncs();
    fs::write(dir.path().join("file"), "content")?;
    sync(&dir.path().join("file"))?;
    sync(dir.path())?;
    disk.lose_power(None)?;
    assert_eq!(names(dir.path()), [""; 0]);
    Ok(())
}

#[test]
#[ignore = "needs root and /dev/fuse"]
fn the_disk_supports_what_databases_need() -> io::Result<()> {
    let (_disk, dir) = mount();
    let dir = dir.path();
    // Checkpoints consist of hard links. A deleted file stays readable while it is open.
    fs::create_dir(dir.join("checkpoint"))?;
    fs::write(dir.join("1.sst"), vec![7; 3_000_000])?;
    fs::hard_link(dir.join("1.sst"), dir.join("checkpoint/1.sst"))?;
    assert_eq!(fs::metadata(dir.join("1.sst"))?.nlink(), 2);
    let mut open = File::open(dir.join("1.sst"))?;
    fs::remove_file(dir.join("1.sst"))?;
    fs::remove_dir_all(dir.join("checkpoint"))?;
    let mut content = Vec::new();
    open.read_to_end(&mut content)?;
    assert!(content.len() == 3_000_000 && content.iter().all(|byte| *byte == 7));

    // A write-ahead log is preallocated, then appended to, and finally truncated.
    let log = OpenOptions::new().read(true).append(true).create(true).open(dir.join("log"))?;
    fallocate(&log, FallocateFlags::KEEP_SIZE, 0, 1 << 20)?;
    assert_eq!((log.metadata()?.len(), log.metadata()?.blocks()), (0, 2048));
    (&log).write_all(b"one")?;
    (&log).write_all(b"two")?;
    log.set_len(6)?;
    assert_eq!((log.metadata()?.len(), log.metadata()?.blocks()), (6, 8));

    // A lock keeps other processes out.
    log.try_lock()?;
    let second = File::open(dir.join("log"))?.try_lock();
    assert!(matches!(second, Err(std::fs::TryLockError::WouldBlock)), "{second:?}");

    // Direct I/O and the page cache show the same content.
    let direct = OFlags::DIRECT.bits().cast_signed();
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(true).custom_flags(direct);
    let mut file = options.open(dir.join("direct"))?;
    file.write_all(&[1; 8192])?;
    file.rewind()?;
    let mut back = [0; 8192];
    file.read_exact(&mut back)?;
    assert_eq!(back, [1; 8192]);
    File::open(dir.join("direct"))?.read_exact_at(&mut back[..1], 4096)?;

    // CURRENT is replaced atomically.
    fs::write(dir.join("CURRENT.new"), "2")?;
    fs::write(dir.join("CURRENT"), "1")?;
    fs::rename(dir.join("CURRENT.new"), dir.join("CURRENT"))?;
    assert_eq!(fs::read(dir.join("CURRENT"))?, b"2");
    assert_eq!(names(dir), ["CURRENT", "direct", "log"]);

    // Running a program maps its file into memory. Another process copies it: if this one had the
    // copy open for writing, a parallel test could pass that on to a child process, and the file
    // would be busy.
    assert!(Command::new("cp").arg("/bin/true").arg(dir).status()?.success());
    fs::set_permissions(dir.join("true"), fs::Permissions::from_mode(0o755))?;
    assert!(Command::new(dir.join("true")).status()?.success());

    for number in 0..2000 {
        File::create(dir.join(format!("file-{number}")))?;
    }
    assert_eq!(names(dir).len(), 2004);
    Ok(())
}

#[test]
#[ignore = "needs root and /dev/fuse"]
fn syncs_can_fail_or_take_long_and_the_disk_can_be_full() -> io::Result<()> {
    let (mut disk, dir) = mount();
    let path = dir.path().join("file");
    let mut file = File::create(&path)?;
    sync(dir.path())?;

    disk.fail_syncs(1);
    file.write_all(b"lost")?;
    assert_eq!(file.sync_all().expect_err("EIO").raw_os_error(), Some(5));
    file.sync_all()?;
    assert_eq!(fs::read(&path)?, b"lost", "it is still in the cache");

    disk.delay_syncs(Duration::from_millis(100));
    let start = Instant::now();
    file.sync_all()?;
    assert!(start.elapsed() >= Duration::from_millis(100));
    disk.delay_syncs(Duration::ZERO);

    disk.leave_free(Some(1 << 20));
    let space = statvfs(dir.path())?;
    assert_eq!(space.f_bavail * space.f_frsize, 1 << 20);
    let error = file.write_all(&vec![1; 2 << 20]).expect_err("no space");
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    disk.leave_free(None);
    file.write_all(&vec![1; 2 << 20])?;

    drop(file);
    disk.lose_power(None)?;
    assert_eq!(fs::read(&path)?, [0; 4], "a later sync does not store what an earlier one lost");
    Ok(())
}
