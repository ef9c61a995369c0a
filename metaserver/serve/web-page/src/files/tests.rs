use metafs_frontend::Backend as _;
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::command::{CreateOptions, IfExists, QuotaChange};
use metafs_namespace::{Failure, Format, Mutation, Op, Reply, Settings};

use super::findings::{self, Found};
use super::listing::{self, Query, Row, Sort};
use super::reader::Scope;

pub(crate) struct Tree(pub MemoryBackend);

pub(crate) fn options() -> CreateOptions {
    CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 1,
        block_size: 1 << 27,
    }
}

impl Tree {
    pub fn new() -> Self {
        let backend = MemoryBackend::default();
        backend
            .apply(Op::SetSettings(Box::new(Settings { generation: 1, ..Settings::default() })))
            .unwrap();
        backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
        Self(backend)
    }

    pub fn change(&self, mutation: Mutation) -> Reply {
        self.0.apply(Op::Client(Settings::default().caller("hdfs"), mutation)).unwrap()
    }

    /// File `n` has `n % 7` bytes.
    pub fn fill(&self, directory: &str, files: usize) {
        for n in 0..files {
            let (path, content) = (format!("{directory}/F{n:03}"), vec![0; n % 7].into());
            self.change(Mutation::PutFile { path, options: options(), content });
        }
    }

    pub fn read<T>(&self, path: &str, read: impl FnOnce(Scope<'_, '_>) -> Result<T, Failure>) -> T {
        let (caller, datanodes) = (&Settings::default().caller("ann"), self.0.datanodes());
        self.0.peek(|view| read(Scope { view, datanodes, caller, path, is_secure: false })).unwrap()
    }

    /// Reads all pages in small steps, and merges these as the browser does.
    fn names(&self, mut query: Query) -> Vec<String> {
        let mut names = Vec::new();
        loop {
            let (mut rows, mut next) = (Vec::<Row>::new(), Some(String::new()));
            while let Some(from) = next {
                query.from = from;
                let step = self.read("/d", |at| listing::step(at, &query, 150));
                assert!(step.read <= 150 && step.rows.len() <= 101);
                rows.extend(step.rows);
                next = step.next;
            }
            rows.sort_by_key(|row| (row.key, row.entry.name.clone()));
            if query.descending {
                rows.reverse();
            }
            rows.truncate(100);
            let Some(last) = rows.last() else { return names };
            (query.after, query.after_key) = (last.entry.name.clone(), last.key);
            names.extend(rows.into_iter().map(|row| row.entry.name));
        }
    }
}

fn paths(found: &[Found]) -> Vec<&str> {
    found.iter().map(|found| found.path.as_str()).collect()
}

#[test]
fn the_pages_of_each_order_have_every_matching_entry_once() {
    let tree = Tree::new();
    tree.fill("/d", 420);
    for sort in [Sort::Name, Sort::Size] {
        for (descending, filter) in [(false, ""), (true, ""), (false, "3"), (true, "f4")] {
            let mut numbers = Vec::from_iter(0..420);
            numbers.retain(|n| format!("f{n:03}").contains(filter));
            numbers.sort_by_key(|n| if sort == Sort::Size { n % 7 } else { 0 });
            if descending {
                numbers.reverse();
            }
            let expected = Vec::from_iter(numbers.iter().map(|n| format!("F{n:03}")));
            let query = Query { sort, descending, filter: filter.into(), ..Query::default() };
            assert_eq!(tree.names(query.clone()), expected, "{query:?}");
        }
    }
}

#[test]
fn a_page_by_name_reads_only_its_own_entries() {
    let tree = Tree::new();
    tree.fill("/d", 420);
    let query = Query { after: "F199".into(), ..Query::default() };
    let step = tree.read("/d", |at| listing::step(at, &query, listing::STEP));
    assert_eq!((step.read, step.next, step.rows[0].entry.name.as_str()), (101, None, "F200"));
}

#[test]
fn a_directory_that_the_caller_may_not_list_reveals_no_totals() {
    let tree = Tree::new();
    tree.fill("/d/secret/inner", 120);
    tree.change(Mutation::SetPermission { path: "/d/secret".into(), permission: 0o711 });
    let query = Query { sort: Sort::Size, ..Query::default() };
    let step = tree.read("/d", |at| listing::step(at, &query, listing::STEP));
    assert!(step.rows[0].entry.usage.is_none() && step.rows[0].key == 0, "{step:?}");
    let found = tree.read("/", |at| findings::search(at, findings::BUDGET));
    assert_eq!(paths(&found.small_files), ["/d"]);
}

#[test]
fn in_a_secure_cluster_the_directories_above_a_closed_one_reveal_no_totals_either() {
    let tree = Tree::new();
    tree.fill("/d/secret", 300);
    tree.fill("/d/public", 120);
    tree.change(Mutation::SetPermission { path: "/d/secret".into(), permission: 0o711 });
    let query = Query { sort: Sort::Size, ..Query::default() };
    let (step, found) = tree.read("/", |at| {
        let at = Scope { is_secure: true, ..at };
        Ok((listing::step(at, &query, listing::STEP)?, findings::search(at, findings::BUDGET)?))
    });
    assert!(step.rows[0].entry.usage.is_none() && step.rows[0].key == 0, "{step:?}");
    assert_eq!(paths(&found.small_files), ["/d/public"]);
}

#[test]
fn findings_name_the_directory_that_is_the_cause_and_admit_a_cut_search() {
    let tree = Tree::new();
    tree.fill("/a/b/many", 150);
    for (path, files) in [("/a/near", 7), ("/a/far", 6)] {
        tree.fill(path, files);
        let (namespace, space) = (QuotaChange::Set(10), QuotaChange::Keep);
        tree.change(Mutation::SetQuota { path: path.into(), namespace, space });
    }
    // This is too little to list the small files.
    let found = tree.read("/", |at| findings::search(at, 40));
    assert_eq!(paths(&found.small_files), ["/a/b/many"]);
    assert_eq!((paths(&found.near_quota), found.partial), (vec!["/a/near"], false));
    let cut = tree.read("/", |at| findings::search(at, 2));
    assert_eq!((paths(&cut.small_files), cut.partial), (vec!["/a"], true));
}

#[test]
fn a_table_stands_for_its_partitions_unless_the_search_starts_at_it() {
    let tree = Tree::new();
    for partition in ["day=1/00", "day=1/01", "day=2/00"] {
        tree.fill(&format!("/db/events/{partition}"), 100);
    }
    tree.fill("/db/users", 100);
    let search = |path| tree.read(path, |at| findings::search(at, findings::BUDGET)).small_files;
    assert_eq!(paths(&search("/")), ["/db/events", "/db/users"]);
    assert_eq!(paths(&search("/db/events")), ["/db/events/day=1", "/db/events/day=2"]);
}

#[test]
fn a_file_that_is_named_by_its_inode_id_does_not_show_its_name() {
    let tree = Tree::new();
    tree.fill("/d", 1);
    tree.change(Mutation::SetPermission { path: "/d".into(), permission: 0o711 });
    let id = tree.read("/d/F000", |at| at.view.find(at.caller, at.path)).unwrap().id.to_string();
    for (path, name) in [("/d/F000", "F000"), (&format!("/.reserved/.inodes/{id}"), &id)] {
        assert_eq!(tree.read(path, super::entry::details)["entry"]["name"], name);
        let step = tree.read(path, |at| listing::step(at, &Query::default(), 9));
        assert_eq!(step.rows[0].entry.name, name);
    }
}
