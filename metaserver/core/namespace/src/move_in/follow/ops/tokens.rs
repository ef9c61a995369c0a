//! Loads the delegation tokens of HDFS, and applies its edits about them; see
//! [`crate::move_in::hdfs_tokens`].

use super::misfit;
use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::keys;
use crate::move_in::hdfs_tokens::{TokenEdit, TokenPage};
use crate::path::resolve::Tree;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn load_hdfs_tokens(&mut self, page: &TokenPage) -> Result<(), Failure> {
        let mut record = self.following()?;
        if page.txid < record.txid {
            return misfit(format!(
                "These are the tokens after the edit {}, and HDFS may have cancelled some until \
                 the edit {}, which the cluster has. Repeat the command",
                page.txid, record.txid
            ));
        }
        for token in &page.tokens {
            self.put_token(&token.id, &token.stored())?;
        }
        if page.is_last {
            self.overlay.set_raw(keys::HDFS_TOKENS_KEY, Some(keys::encode(&!page.gives_up)?))?;
        }
        // The edits before that one may issue a token again that HDFS has cancelled since.
        record.known_txid = record.known_txid.max(page.txid);
        Ok(self.set_move_in(&record)?)
    }

    /// A cluster without Kerberos never loads the tokens, and so stores none.
    pub(super) fn follow_token(&mut self, edit: &TokenEdit) -> Result<(), RowsError> {
        let (token, applies) = match edit {
            TokenEdit::Issue(token) => {
                (token, self.row::<bool>(keys::HDFS_TOKENS_KEY)? == Some(true))
            }
            TokenEdit::Renew(token) => {
                (token, self.overlay.raw(&keys::token(&token.id))?.is_some())
            }
            TokenEdit::Cancel(id) => return self.remove_token(id).map(drop),
        };
        if applies {
            self.put_token(&token.id, &token.stored())?;
        }
        Ok(())
    }
}
