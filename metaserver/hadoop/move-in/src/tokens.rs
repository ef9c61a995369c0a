//! Finds the delegation tokens and keys that a cluster needs before it applies further edits.

use std::collections::BTreeMap;
use std::path::Path;

use metafs_hdfs_storage::directory::{DirectoryError, NameDirectory};
use metafs_hdfs_storage::edits::EditsError;
use metafs_hdfs_storage::image::{Image, ImageError, Secret, SecretKey, SecretToken};
use metafs_namespace::follow::Change;
use metafs_namespace::hdfs_tokens::{HdfsKey, HdfsToken, TokenEdit, TokenPage};
use metafs_namespace::tokens::TokenId;
use metafs_types::token::{Identifier, id_of};

use crate::edits::{Found, Source};

/// Tokens in one entry of the Raft log.
const PAGE: usize = 2048;

#[derive(Debug, thiserror::Error)]
pub enum TokensError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Edits(#[from] EditsError),
    #[error(
        "this directory lacks the edit {0}, which the cluster has. Use the directory of another \
         NameNode, or wait for the next checkpoint"
    )]
    Gap(u64),
}

/// What HDFS had after one transaction.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    pub txid: u64,
    pub keys: Vec<HdfsKey>,
    pub tokens: BTreeMap<TokenId, HdfsToken>,
}

impl Tokens {
    /// Reads them for a cluster whose last transaction is `txid`: from the image of that one, or
    /// else from the newest image and any edits between the two.
    ///
    /// # Errors
    /// If a file is damaged, or edits are missing.
    pub fn read(
        directory: &NameDirectory,
        txid: u64,
        progress: &mut dyn FnMut(String),
    ) -> Result<Self, TokensError> {
        let file = directory.image(txid).or_else(|_| directory.newest_image())?;
        file.verify_md5(&mut |bytes| {
            progress(format!("verified {} MiB of the image with the tokens", bytes >> 20));
        })?;
        let mut found = Self::of(&Image::open(&file.path)?)?;
        if found.txid < txid {
            found.follow(directory.root(), txid, progress)?;
        }
        Ok(found)
    }

    /// Returns at least one page.
    pub fn pages(&self) -> impl Iterator<Item = TokenPage> {
        let (mut rest, count) = (self.tokens.values(), self.tokens.len().div_ceil(PAGE).max(1));
        (1..=count).map(move |number| TokenPage {
            txid: self.txid,
            tokens: rest.by_ref().take(PAGE).copied().collect(),
            is_last: number == count,
            gives_up: false,
        })
    }

    fn of(image: &Image) -> Result<Self, ImageError> {
        let mut found = Self { txid: image.info.txid, ..Self::default() };
        for secret in image.secrets()? {
            match secret? {
                Secret::Key(SecretKey { key, .. }) if key.is_empty() => {}
                Secret::Key(SecretKey { id, expires_ms, key }) => {
                    found.keys.push(HdfsKey { id, expires_ms, secret: key });
                }
                Secret::Token(token) => {
                    let SecretToken { key_id, expires_ms, .. } = token;
                    let id = id_of(&identifier(token));
                    found.tokens.insert(id, HdfsToken { id, key_id, expires_ms });
                }
            }
        }
        Ok(found)
    }

    fn follow(
        &mut self,
        directory: &Path,
        until: u64,
        progress: &mut dyn FnMut(String),
    ) -> Result<(), TokensError> {
        let mut source = Source::open(directory)?;
        while self.txid < until {
            progress(format!("read the tokens up to the edit {} of {until}", self.txid));
            source.continue_after(self.txid);
            let Found::Edits(batch) = source.read(until)? else {
                return Err(TokensError::Gap(self.txid + 1));
            };
            self.keys.extend_from_slice(source.keys());
            for (txid, edit) in (batch.first_txid..).zip(batch.edits) {
                if let Change::Token(edit) = edit.change
                    && txid > self.txid
                {
                    self.apply(edit);
                }
                self.txid = self.txid.max(txid);
            }
        }
        Ok(())
    }

    fn apply(&mut self, edit: TokenEdit) {
        match edit {
            TokenEdit::Issue(token) => {
                self.tokens.insert(token.id, token);
            }
            TokenEdit::Renew(token) => {
                self.tokens.entry(token.id).and_modify(|known| *known = token);
            }
            TokenEdit::Cancel(id) => {
                self.tokens.remove(&id);
            }
        }
    }
}

/// Returns the bytes that the holder of the token sends.
pub(crate) fn identifier(token: SecretToken) -> Vec<u8> {
    let SecretToken { owner, renewer, real_user, issued_ms, max_ms, sequence, key_id, .. } = token;
    Identifier { owner, renewer, real_user, issued_ms, max_ms, sequence, key_id }.encode()
}
