//! Makes and checks block tokens with the replicated keys.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use metafs_hadoop_client::credentials::{Credentials, Scheme, encryption_key};
use metafs_hadoop_client::token::{self, BlockKey, Grant, Mode};
use metafs_hadoop_client::transfer::Protected;
use metafs_hadoop_client::transfer::handshake::{self, AcceptError, MayRenew, Requirement};
use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::{BlockKeyProto, DataEncryptionKeyProto, ExportedBlockKeysProto};
use metafs_namespace::{ErrorKind, FsError};
use metafs_sasl::Protection;
use metafs_types::block_catalog::SealedAccess;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::backend::Backend;
use crate::security::{self, BlockTokenPolicy, Key, Keyring, Keys, Security};

/// Returns how a connection of the data transfer protocol must start; `None`: with its request.
fn required_handshake(security: &Security) -> Option<(Scheme, &[Protection])> {
    match &security.data_transfer_protection[..] {
        _ if security.encrypt_data_transfer => {
            Some((Scheme::EncryptionKey, &[Protection::Privacy]))
        }
        [] => None,
        protection => Some((Scheme::BlockToken, protection)),
    }
}

/// Whether a DataNode with this data port expects the handshake (`SaslDataTransferClient.send`).
///
/// Only root can open a port below 1024, which Hadoop takes as the proof of a DataNode's identity.
fn expects_sasl(port: u32, scheme: Scheme) -> bool {
    port >= 1024 || matches!(scheme, Scheme::EncryptionKey)
}

/// The block keys at one moment. They rotate, so long work takes them again for each block.
///
/// The default is that of a cluster without block tokens: its tokens are empty.
#[derive(Clone, Default)]
pub struct BlockAccess(Option<Arc<Secured>>);

struct Secured {
    keys: Arc<Keys>,
    policy: BlockTokenPolicy,
    handshake: Option<(Scheme, Vec<Protection>)>,
    /// How far the wall clock, which DataNodes use, is ahead of the cluster time of the keys.
    offset_ms: i64,
}

impl BlockAccess {
    /// Takes the keys that the server has applied. Call it outside of a query.
    ///
    /// # Errors
    /// Retriable while the server has no valid key. Unsupported below format 4.
    pub fn of(backend: &dyn Backend) -> Result<Self, FsError> {
        let security = backend.security();
        if !security.has_block_tokens() {
            return Ok(Self(None));
        }
        let (keys, now_ms) = (security::keys(backend)?, backend.time_ms());
        if keys.block.current().expires_ms <= now_ms {
            let message =
                "The block key has expired, and the leader has not replaced it yet; retry";
            return Err(FsError::new(ErrorKind::Retriable, message));
        }
        Ok(Self(Some(Arc::new(Secured {
            keys: if security.is_on() { keys } else { security.keyring.for_open_server(&keys) },
            policy: security.block_tokens,
            handshake: required_handshake(security).map(|(scheme, list)| (scheme, list.to_vec())),
            offset_ms: wall_ms().cast_signed().saturating_sub(now_ms),
        }))))
    }

    /// Returns the form for a separate worker; `None` without block tokens.
    ///
    /// # Errors
    /// If the cluster key cannot be read.
    pub fn seal(&self, keyring: &Keyring) -> Result<Option<SealedAccess>, FsError> {
        let Some(secured) = &self.0 else { return Ok(None) };
        let (scheme, protection) = self.handshake().unwrap_or((Scheme::BlockToken, &[]));
        Ok(Some(SealedAccess {
            keys: keyring.seal_block_keys(&secured.keys)?.into(),
            lifetime_ms: millis(secured.policy.lifetime),
            key_interval_ms: millis(secured.policy.key_interval),
            offset_ms: secured.offset_ms,
            encrypts: scheme == Scheme::EncryptionKey,
            protection: protection.iter().map(|own| own.name().to_owned()).collect(),
        }))
    }

    /// Reverses [`Self::seal`].
    ///
    /// # Errors
    /// If the keys are sealed with another cluster key.
    pub fn open(sealed: Option<SealedAccess>, keyring: &Keyring) -> Result<Self, FsError> {
        let Some(sealed) = sealed else { return Ok(Self(None)) };
        let all = [Protection::Authentication, Protection::Integrity, Protection::Privacy];
        let parse = |name: &String| all.into_iter().find(|own| own.name() == name);
        let protection = sealed.protection.iter().filter_map(parse).collect();
        let scheme = if sealed.encrypts { Scheme::EncryptionKey } else { Scheme::BlockToken };
        Ok(Self(Some(Arc::new(Secured {
            keys: keyring.open_block_keys(&sealed.keys)?,
            policy: BlockTokenPolicy {
                lifetime: Duration::from_millis(sealed.lifetime_ms),
                key_interval: Duration::from_millis(sealed.key_interval_ms),
            },
            handshake: (!sealed.protection.is_empty()).then_some((scheme, protection)),
            offset_ms: sealed.offset_ms,
        }))))
    }

    /// Whether the client of this token may read a block. Without block tokens, all may.
    pub fn allows_read(&self, token: Option<&TokenProto>, pool: &str, block: u64) -> bool {
        let valid = token.filter(|token| self.is_valid(token));
        let grant = valid.and_then(|token| Grant::claimed_by(token).ok());
        let fits = |own: Grant| (&*own.pool, own.block, own.mode) == (pool, block, Mode::Read);
        self.0.is_none() || grant.is_some_and(fits)
    }

    /// Whether both demand the same handshake of a connection.
    pub fn protects_like(&self, other: &Self) -> bool {
        self.handshake() == other.handshake()
    }

    /// Returns a token for a block on DataNodes. The caller has checked the right of `user`.
    pub fn token(&self, user: &str, pool: &str, block: u64, mode: Mode) -> TokenProto {
        if self.0.is_none() {
            return TokenProto::default();
        }
        self.sign(Grant { user: user.into(), pool: pool.into(), block, mode, inline: Vec::new() })
    }

    /// Like [`Self::token`], also for a block of an inline file.
    pub fn sign(&self, grant: Grant) -> TokenProto {
        let Some(secured) = &self.0 else { return TokenProto::default() };
        let (key, expires_ms) = secured.signing_key();
        grant.sign(&key, expires_ms)
    }

    /// Whether a token is signed with a block key, and has not expired.
    pub fn is_valid(&self, token: &TokenProto) -> bool {
        token::verify(token, &|id| self.key(id), wall_ms()).is_ok()
    }

    /// Returns a key with which a client connects to DataNodes, if data transfer needs one.
    pub fn encryption_key(&self, pool: &str) -> Option<DataEncryptionKeyProto> {
        let (Scheme::EncryptionKey, _) = self.handshake()? else { return None };
        let (key, expires_ms) = self.0.as_ref()?.signing_key();
        Some(encryption_key(&key, pool, rand::random(), expires_ms))
    }

    /// Returns a number that changes with the keys; `None` without block tokens.
    pub fn version(&self) -> Option<u64> {
        self.0.as_ref().map(|secured| secured.keys.version)
    }

    /// Returns the keys for a DataNode or the Balancer. They give access to all blocks.
    pub fn export(&self) -> ExportedBlockKeysProto {
        let Some(secured) = &self.0 else { return ExportedBlockKeysProto::default() };
        let to_proto = |key: &Key| BlockKeyProto {
            key_id: key.id.cast_unsigned(),
            expiry_date: secured.expiry(key),
            key_bytes: Some(key.secret.to_vec()),
        };
        ExportedBlockKeysProto {
            is_block_token_enabled: true,
            key_update_interval: millis(secured.policy.key_interval),
            token_life_time: millis(secured.policy.lifetime),
            current_key: to_proto(secured.keys.block.current()),
            all_keys: secured.keys.block.all().map(to_proto).collect(),
        }
    }

    /// Runs the server's part of the handshake, if one is required. The caller limits the time.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        may_renew: MayRenew<'_>,
    ) -> Result<Protected<S>, AcceptError> {
        let Some((scheme, protection)) = self.handshake() else {
            return Ok(Protected::plain(stream));
        };
        let keys = &|id| self.key(id);
        let required = Requirement { scheme, protection, keys, now_ms: wall_ms(), may_renew };
        Box::pin(handshake::accept(stream, &required)).await
    }

    /// Returns what a client shows and accepts in its handshake; `None`: it needs none.
    pub(super) fn credentials(
        &self,
        port: u32,
        pool: &str,
        token: &TokenProto,
    ) -> Option<(Credentials, &[Protection])> {
        let (_, protection) = self.handshake().filter(|(scheme, _)| expects_sasl(port, *scheme))?;
        let key = self.encryption_key(pool);
        Some((key.as_ref().map_or_else(|| token.into(), Credentials::from), protection))
    }

    fn handshake(&self) -> Option<(Scheme, &[Protection])> {
        let (scheme, protection) = self.0.as_ref()?.handshake.as_ref()?;
        Some((*scheme, protection))
    }

    fn key(&self, id: u32) -> Option<BlockKey> {
        let secured = self.0.as_ref()?;
        let key = secured.keys.block.get(id.cast_signed())?;
        (wall_ms() <= secured.expiry(key)).then_some(BlockKey { id, secret: key.secret })
    }
}

impl Secured {
    /// Returns the current key, and when a token expires that it signs now.
    fn signing_key(&self) -> (BlockKey, u64) {
        let key = self.keys.block.current();
        let end = wall_ms().saturating_add(millis(self.policy.lifetime));
        (BlockKey { id: key.id.cast_unsigned(), secret: key.secret }, end.min(self.expiry(key)))
    }

    /// Returns when a key expires by the wall clock.
    fn expiry(&self, key: &Key) -> u64 {
        u64::try_from(key.expires_ms.saturating_add(self.offset_ms)).unwrap_or(0)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn wall_ms() -> u64 {
    UNIX_EPOCH.elapsed().map_or(0, millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_privileged_port_gets_sasl_only_if_all_transfers_are_encrypted() {
        assert_eq!([1023, 1024].map(|port| expects_sasl(port, Scheme::BlockToken)), [false, true]);
        assert!(expects_sasl(1004, Scheme::EncryptionKey));
    }
}
