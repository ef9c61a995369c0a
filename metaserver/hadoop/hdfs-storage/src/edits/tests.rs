use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use tempfile::TempDir;

use super::*;

const HEADER: [u8; 8] = [0xFF, 0xFF, 0xFF, 0xBD, 0, 0, 0, 0];
const SIZE: usize = 20;

fn record(txid: u64) -> Vec<u8> {
    let mut bytes = [&[7][..], &15_u32.to_be_bytes(), &txid.to_be_bytes(), b"abc"].concat();
    bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
    bytes
}

fn records(first: u64, last: u64) -> Vec<u8> {
    HEADER.into_iter().chain((first..=last).flat_map(record)).collect()
}

struct Log(TempDir);

impl Log {
    fn new(storage_type: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let version = format!("namespaceID=7\nstorageType={storage_type}\n");
        fs::write(directory.path().join("VERSION"), version).unwrap();
        Self(directory)
    }

    fn name(&self, first: u64, last: Option<u64>) -> PathBuf {
        self.0.path().join(match last {
            Some(last) => format!("edits_{first:019}-{last:019}"),
            None => format!("edits_inprogress_{first:019}"),
        })
    }

    fn finished(&self, first: u64, last: u64) {
        fs::write(self.name(first, Some(last)), records(first, last)).unwrap();
    }

    /// Writes a new file that is filled up, like that of a NameNode.
    fn begin(&self, first: u64, bytes: &[u8]) -> fs::File {
        let _ = fs::remove_file(self.name(first, None));
        fs::write(self.name(first, None), [bytes, &[0xFF; 200]].concat()).unwrap();
        fs::OpenOptions::new().write(true).open(self.name(first, None)).unwrap()
    }

    fn tail(&self) -> Tail {
        Tail::open(self.0.path()).unwrap()
    }

    fn last(&self) -> Result<Option<u64>, EditsError> {
        last_txid(self.0.path())
    }
}

fn drain(tail: &mut Tail) -> Result<(Vec<u64>, Next), EditsError> {
    let mut txids = Vec::new();
    loop {
        match tail.read()? {
            Next::Record(record) => txids.push(record.txid),
            end => return Ok((txids, end)),
        }
    }
}

#[test]
fn a_record_appears_with_its_last_byte() {
    let log = Log::new("NAME_NODE");
    let (file, mut tail, mut seen) = (log.begin(1, &[]), log.tail(), Vec::new());
    for (offset, byte) in records(1, 3).into_iter().enumerate() {
        file.write_at(&[byte], offset as u64).unwrap();
        seen.extend(drain(&mut tail).unwrap().0.into_iter().map(|txid| (txid, offset + 1)));
    }
    assert_eq!(seen, [1, 2, 3].map(|txid| (txid as u64, HEADER.len() + txid * SIZE)));
    assert!(tail.is_in_progress());
}

#[test]
fn the_tail_continues_after_a_roll_and_a_restart() {
    let log = Log::new("NAME_NODE");
    let (file, mut tail) = (log.begin(1, &records(1, 2)), log.tail());
    assert_eq!(drain(&mut tail).unwrap(), (vec![1, 2], Next::End));
    file.write_at(&records(1, 3), 0).unwrap();
    fs::rename(log.name(1, None), log.name(1, Some(3))).unwrap();
    assert_eq!(drain(&mut tail).unwrap(), (vec![3], Next::End));
    assert!(!tail.is_in_progress());
    log.begin(4, &HEADER);
    assert_eq!((drain(&mut tail).unwrap(), log.last().unwrap()), ((vec![], Next::End), Some(3)));
    // After a crash, the NameNode replaces the empty segment. The next crash tears a record.
    log.begin(4, &records(4, 6)[..HEADER.len() + 2 * SIZE + 15]);
    assert_eq!(drain(&mut tail).unwrap(), (vec![4, 5], Next::End));
    assert_eq!(log.last().unwrap(), Some(5));
    log.begin(6, &records(6, 7));
    assert_eq!(drain(&mut tail).unwrap(), (vec![6, 7], Next::End));
    tail.seek(2);
    assert_eq!(drain(&mut tail).unwrap().0, [2, 3, 4, 5, 6, 7]);
}

#[test]
fn a_gap_names_the_next_transaction_of_the_directory() {
    let log = Log::new("NAME_NODE");
    assert_eq!(log.last().unwrap(), None);
    log.finished(3, 4);
    log.begin(5, &records(5, 5));
    log.begin(9, &records(9, 10));
    let mut tail = log.tail();
    assert_eq!(drain(&mut tail).unwrap(), (vec![], Next::Gap(3)));
    tail.seek(4);
    assert_eq!(drain(&mut tail).unwrap(), (vec![4, 5], Next::Gap(9)));
    tail.seek(10);
    assert_eq!(drain(&mut tail).unwrap(), (vec![10], Next::End));
    assert_eq!(log.last().unwrap(), Some(10));
}

#[test]
fn only_finished_segments_of_a_journal_node_count() {
    let log = Log::new("JOURNAL_NODE");
    log.finished(1, 2);
    log.begin(3, &records(3, 4));
    assert_eq!(drain(&mut log.tail()).unwrap(), (vec![1, 2], Next::End));
    assert_eq!(log.last().unwrap(), Some(2));
}

#[test]
fn damage_before_the_last_record_is_never_taken_for_the_end() {
    let (finished, open) = (Log::new("NAME_NODE"), Log::new("NAME_NODE"));
    let intact = records(1, 3);
    for offset in 0..intact.len() {
        let mut bytes = intact.clone();
        bytes[offset] ^= 0x10;
        fs::write(finished.name(1, Some(3)), &bytes).unwrap();
        assert!(drain(&mut finished.tail()).is_err(), "{offset}");
        open.begin(1, &bytes);
        let is_in_last = offset >= intact.len() - SIZE;
        assert_eq!(open.last().ok(), is_in_last.then_some(Some(2)), "{offset}");
        assert_eq!(drain(&mut open.tail()).is_ok(), is_in_last, "{offset}");

        fs::write(finished.name(1, Some(3)), &intact[..offset]).unwrap();
        assert!(drain(&mut finished.tail()).is_err(), "{offset}");
    }
    let mut bytes = intact;
    bytes[HEADER.len() + SIZE..][..SIZE].fill(0xFF);
    open.begin(1, &bytes);
    let error = open.last().unwrap_err().to_string();
    assert!(error.contains("damaged at byte 28, where the edit 2 should begin"), "{error}");
}

#[test]
fn a_layout_of_another_hadoop_is_named() {
    let log = Log::new("NAME_NODE");
    log.begin(1, &[0xFF, 0xFF, 0xFF, 0xC4, 0, 0, 0, 0]);
    let error = log.tail().read().unwrap_err().to_string();
    assert!(error.contains("has the layout version -60"), "{error}");
}

#[test]
fn numbers_and_strings_are_read_as_hadoop_writes_them() {
    let mut numbers = Fields(&[0x90, 0x8F, 0x80, 0x8E, 1, 0, 0x87, 0x70, 0x8E, 1]);
    let expected = [Ok(-112), Ok(128), Ok(256), Ok(-113), Err(FieldError::Short)];
    assert_eq!(expected.map(|_| numbers.vlong()), expected);
    let emoji = [0, 8, 0xC3, 0xA9, 0xED, 0xA0, 0xBD, 0xED, 0xB8, 0x80];
    assert_eq!(Fields(&emoji).string().unwrap(), "é😀");
    assert_eq!(Fields(&[0, 3, 0xED, 0xA0, 0xBD]).string(), Err(FieldError::NotUnicode));
}
