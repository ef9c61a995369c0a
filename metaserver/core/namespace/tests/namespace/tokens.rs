//! Tests the rows of delegation tokens, and the rotation of keys.

use std::collections::BTreeMap;

use metafs_namespace::command::BlockOp;
use metafs_namespace::token_keys::{KeySet, MAX_KEYS, Rotation};
use metafs_namespace::tokens::{self, StoredToken, TokenOp};
use metafs_namespace::{Action, Batch, Command, ErrorKind, Format, Op, Reply};
use proptest::prelude::*;

use crate::fs::{Fs, mkdirs};
use crate::restore::{backup, loaded, restored};

const LIMIT: u32 = 3;

pub fn issue(id: u8, owner: &str, expires_ms: i64) -> Op {
    let token = StoredToken { owner: owner.into(), expires_ms };
    Op::Tokens(TokenOp::Issue { id: [id; 16], token, limit: LIMIT })
}

fn renew(id: u8, expires_ms: i64) -> Op {
    Op::Tokens(TokenOp::Renew { id: [id; 16], expires_ms })
}

fn cancel(id: u8) -> Op {
    Op::Tokens(TokenOp::Cancel { id: [id; 16] })
}

fn expire(max_tokens: u32) -> Op {
    Op::Tokens(TokenOp::Expire { max_tokens })
}

fn set_keys(previous: u64, version: u64) -> Op {
    Op::Tokens(TokenOp::SetKeys { previous, version, sealed: version.to_string().into() })
}

/// Commands with each result that one about tokens can have, for `rules.rs`. They never change.
pub fn history() -> impl Iterator<Item = Command> {
    let issues = (1..=5).map(|id| issue(id, if id < 5 { "ann" } else { "joe" }, 6 + i64::from(id)));
    let others = [renew(5, 99), cancel(1), cancel(1), set_keys(0, 7), set_keys(0, 8), renew(2, 99)];
    let ops = issues.chain(others).chain([expire(1), expire(9)]);
    (0..).zip(ops).map(|(time_ms, op)| Command { time_ms, op })
}

#[test]
fn tokens_need_format_4() {
    let mut fs = Fs::new();
    for Command { op, .. } in history() {
        assert_eq!(fs.apply(op).unwrap_err().kind, ErrorKind::Unsupported);
    }
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    assert_eq!(fs.apply(issue(1, "ann", 1)), Ok(Reply::Done));
}

#[test]
fn keys_that_follow_an_outdated_version_are_ignored() {
    let mut fs = Fs::of_format_4();
    for (previous, version, is_set) in [(0, 5, true), (5, 6, true), (5, 7, false), (0, 8, false)] {
        assert_eq!(fs.apply(set_keys(previous, version)), Ok(Reply::Bool(is_set)));
    }
    assert_eq!(fs.view().keys_version(), 6);
    assert_eq!(tokens::sealed_keys(&fs.rows).unwrap().unwrap(), "6");
}

#[test]
fn tokens_and_keys_stay_with_their_cluster_and_prevent_no_import() {
    let mut source = Fs::of_format_4();
    source.must(mkdirs("/a"));
    let (rows, totals) = (backup(&source).0, source.view().totals().unwrap());
    source.apply_all([set_keys(0, 1), issue(1, "ann", i64::MAX)].into_iter());
    assert_eq!((backup(&source).0, source.view().totals().unwrap()), (rows, totals));
    assert_eq!(restored(&source).view().keys_version(), 0);

    let mut target = Fs::of_format_4();
    target.apply_all([set_keys(0, 2), issue(2, "joe", i64::MAX)].into_iter());
    target.import(&source);
    assert_eq!(tokens::sealed_keys(&target.rows).unwrap().unwrap(), "2");
    let has = |id| tokens::find(&target.rows, &[id; 16]).unwrap().is_some();
    assert_eq!([1, 2].map(has), [false, true]);
}

#[test]
fn a_read_only_namespace_issues_tokens() {
    let mut safe = Fs::of_format_4();
    safe.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    for mut fs in [loaded(&safe), safe] {
        assert!(!fs.view().allows(Action::Write).unwrap());
        fs.apply_all([set_keys(0, 1), issue(1, "ann", i64::MAX), cancel(1)].into_iter());
    }
}

#[test]
fn a_full_set_of_keys_waits_with_its_rotation() {
    let rotation = Rotation { interval_ms: 1, lifetime_ms: 5000 };
    let first = KeySet::new(0, rotation, i32::MAX - 5, [[0; 32]; 2]);
    let set = (1..2000).fold(first.clone(), |set, now| set.advanced(now, rotation, [0; 32]));
    assert_eq!(set.all().filter(|key| key.id >= 0).count(), MAX_KEYS);
    assert!(set.get(first.current().id).is_some() && set.current().expires_ms >= 7000);
    assert_eq!(set.advanced(99_000, rotation, [0; 32]).all().count(), 3);
}

type Model = BTreeMap<[u8; 16], StoredToken>;

fn apply_to_model(model: &mut Model, op: &Op, now: i64) -> Option<Reply> {
    let Op::Tokens(op) = op else { unreachable!() };
    match op {
        TokenOp::Issue { id, token, limit } => {
            let owned = model.values().filter(|other| other.owner == token.owner).count();
            (owned < *limit as usize).then(|| model.insert(*id, token.clone()))?;
        }
        TokenOp::Renew { id, expires_ms } => {
            model.get_mut(id).filter(|token| token.expires_ms >= now)?.expires_ms = *expires_ms;
        }
        TokenOp::Cancel { id } => drop(model.remove(id)?),
        TokenOp::Expire { max_tokens } => {
            let mut due = Vec::from_iter(model.iter().map(|(id, token)| (token.expires_ms, *id)));
            due.retain(|(expires_ms, _)| *expires_ms < now);
            due.sort();
            let done = due.iter().take(*max_tokens as usize).filter_map(|(_, id)| model.remove(id));
            let done = done.count();
            return Some(Reply::Progress { done: done as u32, more: done < due.len() });
        }
        TokenOp::SetKeys { .. } | TokenOp::LoadHdfs(_) | TokenOp::MissHdfs => unreachable!(),
    }
    Some(Reply::Done)
}

fn any_op() -> impl Strategy<Value = Op> {
    (0..6, 0..10_u8, -2..50_i64).prop_map(|(kind, id, seconds)| match kind {
        0 | 1 => issue(id, "ann", seconds * 1000),
        2 => issue(id, "anne", seconds * 1000),
        3 => renew(id, seconds * 1000),
        4 => cancel(id),
        _ => expire(u32::from(id) % 3),
    })
}

proptest! {
    #[test]
    fn tokens_follow_a_model_in_any_batches_and_leave_no_rows(
        ops in prop::collection::vec(any_op(), 0..40),
    ) {
        let (mut fs, mut model) = (Fs::of_format_4(), Model::new());
        let (mut batched, rows) = (fs.rows.clone(), fs.rows.rows.len());
        let mut batch = Batch::new(&batched).unwrap();
        for op in ops {
            let reply = fs.apply(op.clone()).ok();
            assert_eq!(reply, apply_to_model(&mut model, &op, fs.now));
            assert_eq!(reply, batch.apply(&Command { time_ms: fs.now, op }).unwrap().ok());
            let is_due = model.values().any(|token| token.expires_ms < fs.now);
            assert_eq!(tokens::any_expired(&fs.rows, fs.now).unwrap(), is_due);
        }
        batched.apply(batch.finish().unwrap());
        assert_eq!(batched, fs.rows);
        for id in (0..10).map(|id| [id; 16]) {
            assert_eq!(tokens::find(&fs.rows, &id).unwrap().as_ref(), model.get(&id));
        }
        fs.now += 99_000;
        fs.apply(expire(99)).unwrap();
        assert_eq!(fs.rows.rows.len(), rows);
    }

    #[test]
    fn a_key_is_known_before_it_signs_and_until_its_tokens_end(
        steps in prop::collection::vec((0..30_i64, 1..20_i64, 1..90_i64), 0..40),
    ) {
        let mut set = KeySet::new(0, Rotation { interval_ms: 9, lifetime_ms: 9 }, 0, [[0; 32]; 2]);
        let (mut now, mut signed) = (0, Vec::new());
        for (pause, interval_ms, lifetime_ms) in steps {
            now += pause;
            let (before, rotation) = (set.clone(), Rotation { interval_ms, lifetime_ms });
            set = set.advanced(now, rotation, [now as u8; 32]);
            assert_eq!(set.clone().advanced(now, rotation, [0; 32]), set);
            assert_eq!(before.get(set.current().id).unwrap().secret, set.current().secret);
            signed.extend([&before, &set].map(|set| (set.current().id, now + lifetime_ms)));
            for (id, end) in signed.iter().filter(|(_, end)| *end >= now) {
                assert!(set.get(*id).unwrap().expires_ms >= *end);
            }
        }
    }
}
