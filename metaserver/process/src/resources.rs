//! Measures the memory and file descriptors of this process, and divides them between clients and
//! caches.

use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use metafs_admin_api::block_catalog::MAX_WORKERS;
use metafs_config::SecurityConfig;
use metafs_consensus::CONNECTIONS;
use metafs_ports::{Capacity, UNRESERVED_MEMORY};
use metafs_store::{BYTES_PER_REPLY, CacheSizes, OPEN_FILES};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// File descriptors that are reserved for the server itself. RocksDB fails if it cannot open a
/// file, and members need connections to each other.
const RESERVED_FILES: u64 =
    (OPEN_FILES + CONNECTIONS + ADMIN_CONNECTIONS + HEALTH_CONNECTIONS + OTHER_FILES) as u64;

/// Maximum number of connections to the admin API.
pub const ADMIN_CONNECTIONS: usize = 32;

/// Maximum number of connections to the health port.
pub const HEALTH_CONNECTIONS: usize = 16;

/// File descriptors for listening ports, the log, the backup, snapshots for other members, and
/// connections that are being closed.
const OTHER_FILES: usize = 48;

/// File descriptors for connections to an LDAP server.
const LDAP_FILES: u64 = 20;

/// File descriptors that the searches for groups of the operating system open.
const NSS_FILES: u64 = 64;

/// File descriptors for the keytab, the API server, and contents that are relayed to DataNodes.
const AUTHENTICATION_FILES: u64 = 224;

/// Upper limit of the number of client connections. A full server examines all to admit another.
const MAX_CONNECTIONS: u64 = 131_072;

/// Lower limit of the number of client connections.
const MIN_CONNECTIONS: u64 = 32;

/// An eighth of the memory is for large requests and responses, and another for connections.
const MEMORY_PARTS: u64 = 8;

/// Without a setting or a limit, the budget is a quarter of the machine, which others use too.
const MACHINE_PARTS: u64 = 4;

/// The budget that gives the default sizes. Only a setting or a limit makes it smaller.
const DEFAULT_BUDGET: u64 = 512 << 20;

/// Huge pages make a large cache faster. But the allocator fills many only in part, which takes
/// over 100 MiB. A smaller budget than this has no room for that.
const MIN_FOR_HUGE_PAGES: u64 = 2 << 30;

/// Limits of a memtable. A larger one would not fill between the flushes that the Raft log asks
/// for, and a last flush must fit into the reserve of the volume.
const MIN_MEMTABLE: u64 = 1 << 20;
const MAX_MEMTABLE: u64 = 32 << 20;

/// A start reads all replies of the retry cache. This many allow a lasting rate of 60,000 a second.
const MAX_REPLIES: u64 = 64 << 20;

const MAX_BACKGROUND_JOBS: u64 = 16;
const MAX_STORE_FILES: u64 = 16_384;

/// Limits of the memory for large requests and responses.
const MIN_CLIENT_MEMORY: u64 = 32 << 20;
const MAX_CLIENT_MEMORY: u64 = 512 << 20;

/// Memory for the program, its threads, Raft, the backup and the log, besides a share of the budget.
const BASE_MEMORY: u64 = 128 << 20;

/// A block with three replicas takes so many bytes of the replica map, if its ids are dense.
const BYTES_PER_BLOCK: u64 = 24;

/// HDFS's default. The namespace counts files and bytes, but no blocks.
const USUAL_BLOCK_SIZE: u64 = 128 << 20;

/// What the size of the replica map follows from.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReplicaMapSize {
    /// The bytes that it has now.
    pub bytes: u64,
    /// The files of the namespace, and the sum of their lengths.
    pub files: u64,
    pub length: u64,
}

impl ReplicaMapSize {
    /// The memory to leave for it. This includes the blocks that no DataNode has reported yet,
    /// because the allocator cannot use evicted rows for other things at once.
    fn claim(self) -> u64 {
        let blocks = self.files.max(self.length / USUAL_BLOCK_SIZE);
        // The rest is for its growth, and for the checks of the block backup.
        self.bytes.max(blocks.saturating_mul(BYTES_PER_BLOCK)).saturating_mul(7) / 4
    }
}

/// Resources that this process may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resources {
    /// Number of file descriptors.
    pub open_files: u64,
    /// Bytes of memory of the control group, or else of the machine.
    pub memory: u64,
    /// The part of `memory` by which the caches and RocksDB are sized.
    pub budget: u64,
    pub cores: usize,
}

impl Resources {
    /// Returns what is left beside the connections and files that `security` needs.
    pub fn beside(self, security: &SecurityConfig) -> Self {
        let reserved = u64::from(security.ldap.is_some()) * LDAP_FILES
            + u64::from(security.system_groups.is_some()) * NSS_FILES
            + u64::from(security.authenticates()) * AUTHENTICATION_FILES;
        Self { open_files: self.open_files.saturating_sub(reserved), ..self }
    }

    /// Raises the limit of open files to its maximum, and measures the resources.
    pub fn claim() -> Self {
        let (memory, is_limited) = memory(Path::new("/"));
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Self { open_files: raise_open_files(), memory, budget: budget(memory, is_limited), cores }
    }

    /// Applies `--memory`. It does not change the limits of clients.
    pub fn with_memory_setting(self, bytes: Option<u64>) -> Self {
        Self { budget: bytes.unwrap_or(self.budget).min(self.memory), ..self }
    }

    /// Keeps this process from getting huge pages, unless the budget has room for them.
    pub fn limit_huge_pages(self) {
        if self.budget < MIN_FOR_HUGE_PAGES
            && let Err(error) = rustix::thread::disable_transparent_huge_pages(true)
        {
            tracing::debug!(%error, "cannot disable huge pages");
        }
    }

    /// Returns the further connections of the admin API, one for each separate worker. With few
    /// file descriptors, the workers share those of the other callers.
    pub fn for_workers(self) -> usize {
        if self.open_files >= 2 * RESERVED_FILES { MAX_WORKERS } else { 0 }
    }

    /// Returns the resources for all clients together.
    pub fn for_clients(self) -> Capacity {
        let further = self.least_caches().open_files.abs_diff(CacheSizes::DEFAULT.open_files);
        let reserved = RESERVED_FILES + u64::from(further) + self.for_workers() as u64;
        let files = self.open_files.saturating_sub(reserved);
        let part = self.memory / MEMORY_PARTS;
        let connections =
            files.min(part / UNRESERVED_MEMORY as u64).clamp(MIN_CONNECTIONS, MAX_CONNECTIONS);
        Capacity {
            connections: size(connections),
            memory: size(part.clamp(MIN_CLIENT_MEMORY, MAX_CLIENT_MEMORY)),
        }
    }

    /// Returns the sizes of the state machine.
    pub fn for_caches(self) -> CacheSizes {
        let least = self.least_caches();
        CacheSizes { spare: self.for_rows(ReplicaMapSize::default()) - least.rows, ..least }
    }

    /// Returns the limit of the cache of rows: what all other users of the budget leave, if each
    /// takes all that it may.
    pub fn for_rows(self, replica_map: ReplicaMapSize) -> u64 {
        let caches = self.least_caches();
        // The limits of clients follow the machine. Beyond the budget they are not its concern.
        let clients = Self { memory: self.budget, ..self }.for_clients();
        let reserve = BASE_MEMORY
            + caches.rocksdb_bytes()
            + caches.replies * BYTES_PER_REPLY
            + (clients.connections * UNRESERVED_MEMORY + clients.memory) as u64;
        let free = self.budget.saturating_sub(reserve).saturating_sub(replica_map.claim());
        // The least sizes leave half of the budget. They give way to a replica map that needs more.
        let excess = replica_map.claim().saturating_sub(self.budget / 2);
        let least = caches.rows - excess.min(caches.rows / 2);
        // The allocator needs more than the cache counts.
        (free / 8 * 7).max(least)
    }

    /// The caches get a quarter of a large budget, and the retry cache up to a sixteenth.
    fn least_caches(self) -> CacheSizes {
        let Self { open_files, memory: _, budget, cores } = self;
        let default = CacheSizes::DEFAULT;
        // The default sizes shrink in proportion below their budget.
        let least = |bytes: u64| bytes * budget.min(DEFAULT_BUDGET) / DEFAULT_BUDGET;
        let memtable = (budget / 256).max(least(default.memtable as u64));
        let jobs = (budget >> 30).min(cores as u64 / 2).min(MAX_BACKGROUND_JOBS);
        let files = (budget >> 20).min(open_files / 32).min(MAX_STORE_FILES);
        CacheSizes {
            blocks: size((budget / 16).max(least(default.blocks as u64))),
            rows: (budget / 16 * 3).max(least(default.rows)),
            spare: 0,
            replies: (budget / 16 / BYTES_PER_REPLY).clamp(default.replies, MAX_REPLIES),
            memtable: size(memtable.clamp(MIN_MEMTABLE, MAX_MEMTABLE)),
            background_jobs: default.background_jobs.max(jobs as i32),
            open_files: default.open_files.max(files as i32),
        }
    }

    /// Returns a warning if the limit of open files is too low.
    pub fn open_files_warning(self) -> Option<String> {
        let needed = RESERVED_FILES + MIN_CONNECTIONS;
        (self.open_files < needed).then(|| {
            format!(
                "this process can open {} files, but needs {needed}: raise the limit (ulimit -Hn, \
                 LimitNOFILE)",
                self.open_files
            )
        })
    }
}

/// Returns [`Resources::budget`] for a server without a setting.
fn budget(memory: u64, is_limited: bool) -> u64 {
    if is_limited { memory } else { (memory / MACHINE_PARTS).max(DEFAULT_BUDGET).min(memory) }
}

fn size(value: u64) -> usize {
    usize::try_from(value).unwrap_or(usize::MAX)
}

/// Raises the soft limit to the hard limit. Containers often start with 1024.
fn raise_open_files() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum {
        let raised = Rlimit { current: maximum, maximum };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::warn!(%error, "cannot raise the limit of open files");
        }
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Returns the memory for this process, and whether a control group limits it.
///
/// The smallest limit of the process's control group and its parents applies. `root` is the
/// directory with `proc` and `sys`.
fn memory(root: &Path) -> (u64, bool) {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let machine = fs::read_to_string(root.join("proc/meminfo")).ok();
    // If /proc cannot be read, assume a small machine.
    let machine = machine.as_deref().and_then(total_memory).unwrap_or(1 << 30);
    let limits = limit_files(&groups)
        .into_iter()
        .filter_map(|file| fs::read_to_string(root.join(file)).ok()?.trim().parse::<u64>().ok());
    match limits.min() {
        Some(limit) if limit < machine => (limit, true),
        _ => (machine, false),
    }
}

/// Returns the files with the memory limits of the control groups in `/proc/self/cgroup`.
fn limit_files(groups: &str) -> Vec<PathBuf> {
    groups
        .lines()
        .filter_map(|line| {
            let mut parts = line.splitn(3, ':');
            let (_, controllers, path) = (parts.next()?, parts.next()?, parts.next()?);
            let (mount, file) = match controllers {
                "" => ("sys/fs/cgroup", "memory.max"),
                _ if controllers.split(',').any(|controller| controller == "memory") => {
                    ("sys/fs/cgroup/memory", "memory.limit_in_bytes")
                }
                _ => return None,
            };
            Some((mount, file, path.trim_start_matches('/')))
        })
        .flat_map(|(mount, file, path)| {
            // In a container the path of the group may be missing. Its limits are then at the top.
            Path::new(path).ancestors().map(move |group| Path::new(mount).join(group).join(file))
        })
        .collect()
}

/// Returns `MemTotal` of /proc/meminfo in bytes.
fn total_memory(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kib.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn with(memory: u64, is_limited: bool) -> Resources {
        Resources { open_files: 1 << 20, memory, budget: budget(memory, is_limited), cores: 16 }
    }

    #[test]
    fn a_limit_of_1024_files_allows_hundreds_of_clients() {
        let few = Resources { open_files: 1024, ..with(8 * GIB, false) };
        let connections = few.for_clients().connections as u64;
        assert!(connections >= 280, "{connections}");
        assert!(connections + RESERVED_FILES <= 1024);
        assert_eq!(few.open_files_warning(), None);
        assert!(Resources { open_files: 256, ..few }.open_files_warning().is_some());
    }

    #[test]
    fn clients_get_a_part_of_the_memory_within_limits() {
        let of = |memory| with(memory, false).for_clients();
        assert_eq!(of(GIB / 8), Capacity { connections: 256, memory: 32 << 20 });
        assert_eq!(of(GIB), Capacity { connections: 2048, memory: 128 << 20 });
        assert_eq!(of(24 * GIB), Capacity { connections: 49_152, memory: 512 << 20 });
        assert_eq!(of(512 * GIB), Capacity { connections: 131_072, memory: 512 << 20 });
    }

    #[test]
    fn a_limit_of_20000_files_allows_18000_clients_with_any_memory_setting() {
        for setting in [None, Some(32 << 20), Some(24 * GIB)] {
            let machine = Resources { open_files: 20_000, ..with(24 * GIB, false) };
            let machine = machine.with_memory_setting(setting);
            let connections = machine.for_clients().connections as u64;
            assert!(connections >= 18_000 + LDAP_FILES + AUTHENTICATION_FILES, "{connections}");
            let further = machine.for_caches().open_files - CacheSizes::DEFAULT.open_files;
            assert!(connections + RESERVED_FILES + further as u64 <= 20_000, "{connections}");
        }
    }

    #[test]
    fn the_budget_is_the_setting_or_the_limit_or_a_quarter_of_the_machine() {
        let of = |memory, is_limited, setting| {
            with(memory, is_limited).with_memory_setting(setting).budget
        };
        assert_eq!(of(24 * GIB, false, Some(8 * GIB)), 8 * GIB);
        assert_eq!(of(4 * GIB, true, Some(GIB)), GIB);
        assert_eq!(of(4 * GIB, true, Some(8 * GIB)), 4 * GIB);
        assert_eq!(of(4 * GIB, true, None), 4 * GIB);
        assert_eq!(of(24 * GIB, false, None), 6 * GIB);
        assert_eq!(of(GIB, false, None), GIB / 2);
        let CacheSizes { blocks, rows, .. } = with(32 * GIB, false).for_caches();
        assert_eq!(blocks as u64 + rows, 2 * GIB);
    }

    #[test]
    fn caches_and_rocksdb_grow_with_the_budget() {
        let default = CacheSizes::DEFAULT;
        let tiny = CacheSizes { blocks: 4 << 20, rows: 8 << 20, memtable: 1 << 20, ..default };
        assert_eq!(with(32 << 20, true).for_caches(), tiny);
        assert_eq!(with(GIB / 2, true).for_caches(), default);
        let large = CacheSizes {
            replies: 64 << 20,
            blocks: 1 << 30,
            rows: 3 * GIB,
            spare: 0,
            memtable: 32 << 20,
            background_jobs: 8,
            open_files: 16_384,
        };
        assert_eq!(with(16 * GIB, true).least_caches(), large);
        for limit in [GIB, 4 * GIB, 64 * GIB] {
            let Capacity { connections, memory } = with(limit, true).for_clients();
            let CacheSizes { blocks, rows, .. } = with(limit, true).for_caches();
            let all = (connections * UNRESERVED_MEMORY + memory + blocks) as u64 + rows;
            assert!(all <= limit / 2, "{all} of {limit}");
        }
    }

    fn of_files(files: u64) -> ReplicaMapSize {
        ReplicaMapSize { bytes: 0, files, length: files << 20 }
    }

    #[test]
    fn the_rows_get_what_the_replica_map_leaves_even_before_it_is_reported() {
        let server = with(16 * GIB, true);
        let empty = server.for_rows(of_files(0));
        assert!(empty > 9 * GIB, "{empty}");
        assert_eq!(server.for_caches().spare, empty - 3 * GIB);

        let expected = server.for_rows(of_files(100_000_000));
        assert!(expected < empty - 3 * GIB);
        let reported = ReplicaMapSize { bytes: 2 * GIB, ..of_files(100_000_000) };
        assert_eq!(server.for_rows(reported), expected);
        assert!(server.for_rows(ReplicaMapSize { bytes: 3 * GIB, ..reported }) < expected - GIB);

        let large_files = ReplicaMapSize { length: 100_000_000 << 27, ..of_files(1000) };
        assert_eq!(server.for_rows(large_files), expected);
        let absurd = ReplicaMapSize { bytes: u64::MAX, files: u64::MAX, length: u64::MAX };
        assert_eq!(server.for_rows(absurd), 3 * GIB / 2);
    }

    #[test]
    fn the_least_size_of_the_cache_gives_way_to_a_large_replica_map() {
        let rows = |files| with(GIB, true).for_rows(of_files(files)) >> 20;
        assert_eq!([12_000_000, 14_000_000, 20_000_000].map(rows), [192, 143, 96]);
    }

    #[test]
    fn the_rows_grow_only_into_memory_that_nothing_else_may_take() {
        for budget in [GIB, 2 * GIB, 6 * GIB, 64 * GIB, 512 * GIB] {
            let server = with(budget, true);
            let Capacity { connections, memory } = server.for_clients();
            let caches = server.for_caches();
            let replica_map = ReplicaMapSize { bytes: budget / 20, ..of_files(0) };
            let all = (connections * UNRESERVED_MEMORY + memory) as u64
                + caches.rocksdb_bytes()
                + caches.replies * BYTES_PER_REPLY
                + replica_map.bytes
                + server.for_rows(replica_map);
            assert!(all + BASE_MEMORY <= budget, "{all} of {budget}");
        }
    }

    #[test]
    fn three_servers_without_limits_leave_a_quarter_of_their_machine_free() {
        let machine = 24 * GIB;
        let server = with(machine, false);
        let caches = server.for_caches();
        let each = BASE_MEMORY
            + server.for_clients().memory as u64
            + caches.rocksdb_bytes()
            + caches.replies * BYTES_PER_REPLY
            + server.for_rows(of_files(0));
        assert!(3 * each <= machine / 4 * 3, "{each}");
    }

    #[test]
    fn the_sizes_in_the_manual_cache_all_their_files() {
        for (files, budget) in [(2_000_000, 2), (20_000_000, 6), (100_000_000, 24), (1 << 30, 200)]
        {
            let rows = with(budget * GIB, true).for_rows(of_files(files));
            assert!(rows / 100 * 96 >= files * 110, "{files} files: {rows}");
        }
    }

    #[test]
    fn the_smallest_limit_of_all_control_groups_applies() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        assert_eq!(memory(root.path()), (GIB, false));
        write("proc/meminfo", "MemFree: 5 kB\nMemTotal:       16777216 kB\n");
        assert_eq!(memory(root.path()), (16 * GIB, false));
        write("proc/self/cgroup", "0::/pod/server\n");
        write("sys/fs/cgroup/pod/server/memory.max", "max\n");
        assert_eq!(memory(root.path()), (16 * GIB, false));
        write("sys/fs/cgroup/pod/memory.max", "2147483648\n");
        assert_eq!(memory(root.path()), (2 * GIB, true));
        write("proc/self/cgroup", "5:cpu,memory:/none\n1:cpu:/\n");
        // The value of cgroups version 1 without a limit.
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
        assert_eq!(memory(root.path()), (16 * GIB, false));
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
        assert_eq!(memory(root.path()), (GIB, true));
    }

    #[test]
    fn the_soft_limit_of_open_files_is_raised_to_the_hard_limit() {
        let claimed = Resources::claim();
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        assert_eq!(current, maximum);
        assert_eq!(claimed.open_files, maximum.unwrap_or(u64::MAX));
    }
}
