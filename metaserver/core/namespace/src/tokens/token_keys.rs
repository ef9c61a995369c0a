//! The keys that sign delegation tokens and block tokens, and the rules of their rotation.
//!
//! The namespace stores them only sealed: see [`crate::tokens::TokenOp::SetKeys`].

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::move_in::hdfs_tokens::HdfsKey;

/// With so many keys in a set, its rotation waits until one has expired.
pub const MAX_KEYS: usize = 1024;

/// The longest life of credentials that are signed but not stored; see [`KeySet::recent`].
pub const MAX_UNSTORED_LIFETIME: Duration = Duration::from_hours(12);

/// Its debug output does not show the secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// Never negative.
    pub id: i32,
    /// No token of this key is valid after this time, ms since the epoch.
    pub expires_ms: i64,
    pub secret: [u8; 32],
}

/// The keys for one kind of token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySet {
    /// Former keys, each with the time at which it was replaced.
    retired: Vec<(Key, i64)>,
    current: Key,
    /// DataNodes get a key one interval before it signs a token.
    next: Key,
    /// When the present interval began, ms since the epoch.
    since_ms: i64,
}

/// All keys of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys {
    /// Rises with every change; never 0.
    pub version: u64,
    pub delegation: KeySet,
    pub block: KeySet,
    /// They only verify the tokens that came with a move from HDFS. Sorted by their ids.
    #[serde(skip)]
    pub hdfs: Vec<HdfsKey>,
}

/// The times of a [`KeySet`], ms.
#[derive(Clone, Copy, Debug)]
pub struct Rotation {
    /// How long a key signs.
    pub interval_ms: i64,
    /// The longest life of a token.
    pub lifetime_ms: i64,
}

impl Rotation {
    /// The end of the tokens that are signed so many intervals after `since_ms`.
    fn expiry(self, since_ms: i64, intervals: i64) -> i64 {
        let signed_ms = since_ms.saturating_add(self.interval_ms.saturating_mul(intervals));
        signed_ms.saturating_add(self.lifetime_ms)
    }
}

impl Key {
    fn after(id: i32, secret: [u8; 32]) -> Self {
        Self { id: id.wrapping_add(1) & i32::MAX, expires_ms: 0, secret }
    }

    fn keep_until(&mut self, time_ms: i64) {
        self.expires_ms = self.expires_ms.max(time_ms);
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({}, until {})", self.id, self.expires_ms)
    }
}

impl KeySet {
    /// The ids follow `id`. It must be random, because DataNodes may know those of a former set.
    pub fn new(now_ms: i64, rotation: Rotation, id: i32, secrets: [[u8; 32]; 2]) -> Self {
        let current = Key::after(id, secrets[0]);
        let next = Key::after(current.id, secrets[1]);
        Self { retired: Vec::new(), current, next, since_ms: now_ms }.with_expiries(rotation)
    }

    /// The key that signs new tokens.
    pub fn current(&self) -> &Key {
        &self.current
    }

    pub fn get(&self, id: i32) -> Option<&Key> {
        self.all().find(|key| key.id == id)
    }

    /// Like [`Self::get`], for credentials that are not stored. A key is all that forging them
    /// needs, so one from an old copy of a volume must not do.
    pub fn recent(&self, id: i32, now_ms: i64) -> Option<&Key> {
        let oldest_ms = now_ms.saturating_sub(MAX_UNSTORED_LIFETIME.as_millis() as i64);
        let is_old = self.retired.iter().any(|(key, at_ms)| key.id == id && *at_ms < oldest_ms);
        self.get(id).filter(|_| !is_old)
    }

    /// The current key, the next one, and those whose tokens may still be valid.
    pub fn all(&self) -> impl Iterator<Item = &Key> {
        [&self.current, &self.next].into_iter().chain(self.retired.iter().map(|(key, _)| key))
    }

    /// Returns a set with the same ids and times, whose secrets are derived from these.
    pub fn map_secrets(mut self, derive: impl Fn(&[u8; 32]) -> [u8; 32]) -> Self {
        let retired = self.retired.iter_mut().map(|(key, _)| key);
        for key in retired.chain([&mut self.current, &mut self.next]) {
            key.secret = derive(&key.secret);
        }
        self
    }

    /// Returns the set as it should be at `now_ms`. A new key gets `secret`.
    pub fn advanced(mut self, now_ms: i64, rotation: Rotation, secret: [u8; 32]) -> Self {
        if now_ms >= self.since_ms.saturating_add(rotation.interval_ms) {
            self.since_ms = now_ms;
            self.retired.retain(|(key, _)| key.expires_ms >= now_ms);
            if self.all().count() < MAX_KEYS {
                self.current.keep_until(rotation.expiry(now_ms, 1));
                self.retired.push((self.current, now_ms));
                self.current = self.next;
                self.next = Key::after(self.current.id, secret);
            }
        }
        self.with_expiries(rotation)
    }

    /// DataNodes and the Balancer learn of a rotation late, so a key may sign an interval longer.
    fn with_expiries(mut self, rotation: Rotation) -> Self {
        self.current.keep_until(rotation.expiry(self.since_ms, 2));
        self.next.keep_until(rotation.expiry(self.since_ms, 3));
        self
    }
}
