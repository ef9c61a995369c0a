//! The file for `HADOOP_TOKEN_FILE_LOCATION`.

use std::fs::Permissions;
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use metafs_types::token::{HDFS_KIND, SWEBHDFS_KIND, Token, WEBHDFS_KIND};

/// The kind of the tokens that running clients may still use. No client selects it.
const FORMER_KIND: &str = "METAFS_FORMER_TOKEN";

pub(super) struct TokenFile {
    pub(super) path: PathBuf,
    pub(super) nameservice: String,
}

impl TokenFile {
    /// Returns what [`Self::write`] has got. Fails for any other content, which must not be lost.
    pub(super) fn read(&self) -> anyhow::Result<Vec<Token>> {
        let path = self.path.display();
        let bytes = match std::fs::read(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            read => read.with_context(|| format!("cannot read {path}"))?,
        };
        let mut tokens = Token::from_credentials_file(&bytes).unwrap_or_default();
        tokens.retain(|token| [HDFS_KIND, FORMER_KIND].contains(&token.kind.as_str()));
        anyhow::ensure!(
            bytes.is_empty() || bytes == self.encode(&tokens),
            "{path} is not a file of this command for {}: remove it, or choose another --file",
            self.nameservice
        );
        Ok(tokens)
    }

    /// Makes clients use the first token. Without any, this removes the file.
    pub(super) fn write(&self, tokens: &[Token]) -> anyhow::Result<()> {
        let (old, new) = (std::fs::read(&self.path).ok(), self.encode(tokens));
        let written = match (tokens, old) {
            ([], None) => Ok(()),
            ([], Some(_)) => std::fs::remove_file(&self.path),
            (_, Some(old)) if old == new => Ok(()),
            _ => replace(&self.path, &new),
        };
        written.with_context(|| format!("cannot write {}", self.path.display()))
    }

    fn encode(&self, tokens: &[Token]) -> Vec<u8> {
        let entry = |token: &Token, kind: &str, prefix: &str| Token {
            kind: kind.to_owned(),
            service: format!("{prefix}:{}", self.nameservice),
            ..token.clone()
        };
        let mut entries = Vec::new();
        for (age, token) in tokens.iter().enumerate() {
            if age == 0 {
                entries.push(entry(token, HDFS_KIND, "ha-hdfs"));
                entries.push(entry(token, WEBHDFS_KIND, "ha-webhdfs"));
                entries.push(entry(token, SWEBHDFS_KIND, "ha-swebhdfs"));
            } else {
                entries.push(entry(token, FORMER_KIND, &format!("former-{age}")));
            }
        }
        Token::to_credentials_file(&entries)
    }
}

/// A client never sees a part of the file.
fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(Path::new(".")))?;
    new.write_all(content)?;
    new.as_file().set_permissions(Permissions::from_mode(0o640))?;
    new.as_file().sync_all()?;
    new.persist(path)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_keeps_former_tokens_and_one_of_another_cluster_is_not_taken() {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| TokenFile { path: dir.path().join("f"), nameservice: name.into() };
        assert_eq!(file("a").read().unwrap(), []);
        let tokens = [2, 1].map(|number| Token { password: vec![number], ..Token::default() });
        file("a").write(&tokens).unwrap();
        let read = file("a").read().unwrap();
        let found = Vec::from_iter(read.iter().map(|token| (token.password[0], &*token.service)));
        assert_eq!(found, [(2, "ha-hdfs:a"), (1, "former-1:a")]);
        assert_eq!(file("a").path.metadata().unwrap().permissions().mode() & 0o777, 0o640);
        assert!(file("b").read().unwrap_err().to_string().contains("choose another --file"));
    }
}
