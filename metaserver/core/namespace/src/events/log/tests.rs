use super::*;
use crate::command::{Command, Mutation, Op};
use crate::settings::EventSettings;
use crate::{Batch, Format, MemoryRows, Settings};

const MAX_BYTES: u64 = 1 << 16;

/// A namespace whose event log stays in memory.
#[derive(Default)]
struct Logged {
    rows: MemoryRows,
    log: Tail,
    index: u64,
}

impl Logged {
    fn new() -> Self {
        let mut new = Self::default();
        new.apply(Op::RaiseFormat(Format::NEWEST));
        new.limit(Some(MAX_BYTES));
        new
    }

    /// Returns the txid.
    fn apply(&mut self, op: Op) -> u64 {
        let (mut batch, mut recorder) = (Batch::new(&self.rows).unwrap(), Recorder::new(&self.log));
        batch.apply(&Command { time_ms: 1, op }).unwrap().unwrap();
        self.index += 1;
        recorder.record(&mut batch, self.index, false).unwrap();
        let changes = batch.finish().unwrap();
        self.rows.apply(changes);
        self.log.add(&recorder);
        self.state_id()
    }

    fn state_id(&self) -> u64 {
        crate::read_state(&self.rows).unwrap().state_id_base + self.index
    }

    fn limit(&mut self, max_bytes: Option<u64>) -> u64 {
        let events = max_bytes.map(|max_bytes| EventSettings { max_bytes });
        let settings = Settings { generation: self.index, events, ..Settings::default() };
        self.apply(Op::SetSettings(settings.into()))
    }

    fn mkdirs(&mut self, path: String) -> u64 {
        self.apply(mkdirs(path))
    }

    fn page(&self, from: u64, limit: usize) -> EventPage {
        let mut reader = PageReader::new(self.log.extent(), self.state_id(), from, limit).unwrap();
        self.log.rows(0).for_each(|row| reader.read(&row.records).unwrap());
        reader.finish()
    }
}

fn mkdirs(path: String) -> Op {
    let settings = Settings::default();
    let mkdirs = Mutation::Mkdirs { path, permission: 0o755, unmasked: None, create_parent: true };
    Op::Client(settings.caller(&settings.superuser), mkdirs)
}

fn txids(page: &EventPage) -> Vec<u64> {
    page.batches.iter().map(|batch| batch.txid).collect()
}

#[test]
fn a_full_page_ends_with_a_whole_command_and_the_last_one_with_the_state_id() {
    let mut logged = Logged::new();
    let [a, b, c] = ["/a", "/b/b/b", "/c"].map(|path| logged.mkdirs(path.into()));
    let end = logged.apply(Op::RestartLeases);
    let page = logged.page(a, 2);
    assert_eq!((page.first, page.last, page.sync, txids(&page)), (a, b, end, vec![a, b]));
    assert_eq!(page.batches[1].events.len(), 3);
    let page = logged.page(b + 1, 2);
    assert_eq!((page.first, page.last, txids(&page)), (b + 1, end, vec![c]));
    assert!(page.has_news(b + 1) && !logged.page(end + 1, 2).has_news(end + 1));
}

#[test]
fn a_page_of_large_events_ends_early() {
    let mut logged = Logged::new();
    let start = logged.limit(Some(1 << 30));
    let parent = format!("/{}", "n".repeat(250)).repeat(20);
    let last = (0..100).map(|number| logged.mkdirs(format!("{parent}/{number}"))).max();
    let page = logged.page(start + 1, 1000);
    assert_eq!(Some(&page.last), txids(&page).last());
    assert!(Some(page.last) < last);
}

#[test]
fn a_full_log_drops_its_oldest_events_and_tells_their_readers() {
    let mut logged = Logged::new();
    let all = Vec::from_iter((0..3000).map(|number| logged.mkdirs(format!("/{number:040}"))));
    let bytes = logged.log.extent().unwrap().bytes();
    assert!((MAX_BYTES * 9 / 10..=MAX_BYTES).contains(&bytes), "{bytes}");
    assert!(logged.log.bytes() as u64 <= bytes + 4000);
    let page = logged.page(all[0], usize::MAX);
    assert!(page.first > all[0]);
    assert_eq!(txids(&page), Vec::from_iter(all.into_iter().filter(|txid| *txid >= page.first)));
    assert_eq!(logged.page(page.first - 1, 1).first, page.first);
}

#[test]
fn a_higher_limit_keeps_all_events_and_a_lower_one_trims_at_once() {
    let mut logged = Logged::new();
    let first = logged.mkdirs("/first".into());
    logged.limit(Some(16 * MAX_BYTES));
    (0..3000).for_each(|number| _ = logged.mkdirs(format!("/{number:040}")));
    assert_eq!(logged.page(first, 1).first, first);
    logged.limit(Some(MAX_BYTES));
    assert!(logged.log.extent().unwrap().bytes() <= MAX_BYTES);
    assert!(logged.page(first, 1).first > first);
}

#[test]
fn a_log_that_was_off_has_a_gap_even_before_its_first_event() {
    let mut logged = Logged::new();
    let seen = logged.mkdirs("/seen".into());
    logged.limit(None);
    let error = PageReader::new(logged.log.extent(), logged.state_id(), seen + 1, 1).unwrap_err();
    assert!(error.message.contains("events.maxBytes") && logged.log.bytes() == 0);
    logged.mkdirs("/missed".into());
    let start = logged.limit(Some(MAX_BYTES));
    let page = logged.page(seen + 1, 1);
    assert_eq!((page.first, page.last, txids(&page)), (start + 1, start, vec![]));
    assert!(page.has_news(seen + 1));
}

#[test]
fn a_txid_in_the_future_is_a_gap() {
    let mut logged = Logged::new();
    let only = logged.mkdirs("/a".into());
    for from in [only + 2, u64::MAX] {
        let page = logged.page(from, 1);
        assert_eq!((page.first, page.has_news(from)), (only, true));
    }
}

#[test]
fn a_row_that_is_cut_off_is_an_error() {
    let mut logged = Logged::new();
    let txid = logged.mkdirs("/a/b".into());
    let records = &logged.log.rows(0).next().unwrap().records;
    for length in 1..records.len() {
        let mut reader = PageReader::new(logged.log.extent(), txid, txid, 9).unwrap();
        assert!(reader.read(&records[..length]).is_err(), "{length}");
    }
}

#[test]
fn a_record_grows_with_its_request_and_a_page_with_its_whole_paths() {
    let mut logged = Logged::new();
    let [first, _] = ["/abcdefg", "/b"].map(|name| logged.mkdirs(name.repeat(400)));
    assert!(logged.log.bytes() < 12_000, "{}", logged.log.bytes());
    let page = logged.page(first, usize::MAX);
    assert_eq!(txids(&page), [first]);
    let paths = page.batches[0].events.iter().map(|event| event.path().to_owned());
    assert!(paths.eq((1..=400).map(|depth| "/abcdefg".repeat(depth))));
}

#[test]
fn shortened_events_are_read_like_whole_ones() {
    let events = [("/ä/x", 1), ("/ö/x", 1), ("/ö", 2), ("/ö", 2), ("/ü/y", 3), ("/", 3)]
        .map(|(path, time_ms)| crate::events::Event::Unlink { path: path.into(), time_ms });
    for shortens in [false, true] {
        let mut record = Vec::new();
        row::append(&mut record, 7, events.to_vec(), shortens).unwrap();
        let (_, items) = row::take_record(&mut &record[..]).unwrap();
        assert_eq!(row::decode_events(items).unwrap(), events);
    }
}

#[test]
fn a_deep_mkdirs_builds_each_name_once_and_has_the_record_of_whole_paths() {
    for top in ["/ä", "/.metafs-move-1"] {
        let (logged, path) = (Logged::new(), format!("{top}{}", "/abcdefg".repeat(100)));
        let mut batch = Batch::new(&logged.rows).unwrap();
        batch.apply(&Command { time_ms: 1, op: mkdirs(path.clone()) }).unwrap().unwrap();
        let (built, whole) = (batch.events.clone(), batch.take_events());
        assert!(built.iter().map(|event| event.path().len()).sum::<usize>() <= path.len());
        assert_eq!(whole.last().unwrap().path(), path);
        for shortens in [false, true] {
            let [actual, expected] = [&built, &whole].map(|events| {
                let mut record = Vec::new();
                row::append(&mut record, 7, events.clone(), shortens).unwrap();
                record
            });
            assert_eq!(actual, expected);
        }
    }
}
