//! Operations on files: create, write, leases, truncate, concat.

use metafs_namespace::blocks::{RECOVERY_HOLDER, Recovery};

use super::*;

impl Model {
    #[allow(clippy::too_many_arguments)]
    pub fn create(
        &mut self,
        user: &User,
        path: &str,
        mode: u16,
        overwrite: bool,
        parents: bool,
        replication: u16,
        data: &[u8],
        holder: Option<&str>,
    ) -> ModelResult {
        let names = split(path);
        self.traverse(user, &names, true)?;
        self.require_ancestor(user, &names, 2)?;
        let present = self.get(&names);
        match present {
            Some(node) if node.is_dir() => return Err(FileAlreadyExists),
            Some(node) if overwrite => require(Some(node), user, 2)?,
            Some(_) => {
                self.check_open(&names, holder.unwrap_or(user.name))?;
                return Err(FileAlreadyExists);
            }
            None if !parents && self.get(&names[..names.len() - 1]).is_none() => {
                return Err(FileNotFound);
            }
            None => {}
        }
        if data.len() > INLINE_LIMIT {
            return Err(Io);
        }
        if present.is_none() {
            self.verify_new(&names)?;
        }
        let parent_mode = (self.deepest_above(&names).0.mode & 0o777) | 0o300;
        let body = Body::File {
            data: data.to_vec(),
            blocks: Vec::new(),
            replication,
            open: holder.map(|h| (h.to_owned(), false)),
        };
        if present.is_some() {
            self.check_quota(&names, |m| {
                m.remove(&names);
                m.add(user, &names, parent_mode, mode, body.clone());
            })?;
            self.remove(&names);
        } else {
            self.check_quota_by_steps(user, &names, &body)?;
        }
        let id = self.add(user, &names, parent_mode, mode, body);
        if let Some(holder) = holder {
            self.renewed.insert(holder.into(), self.now);
        }
        Ok(Outcome::Opened(id))
    }

    /// Checks whether `client` may open a file. Returns true if it must be closed first.
    fn check_open(&mut self, names: &[&str], client: &str) -> Result<bool, ErrorKind> {
        match self.get(names).and_then(Node::open).cloned() {
            None => Ok(false),
            Some((holder, _)) if holder == RECOVERY_HOLDER => Err(RecoveryInProgress),
            Some((holder, _)) if holder == client => Err(AlreadyBeingCreated),
            Some((holder, _)) if self.now - self.renewed[&holder] <= SOFT_LIMIT_MS => {
                Err(AlreadyBeingCreated)
            }
            Some(_) if self.recover_block(names, false) => Err(RecoveryInProgress),
            Some(_) => Ok(true),
        }
    }

    /// Marks the last block for recovery. Returns false if it is not being written.
    fn recover_block(&mut self, names: &[&str], truncates: bool) -> bool {
        let Body::File { open, blocks, .. } = &mut self.get_mut(names).body else { return false };
        let Some(last) = blocks.last_mut().filter(|last| last.pipeline.is_some()) else {
            return false;
        };
        last.recovery.get_or_insert(Recovery { stamp: None, truncates });
        *open = Some((RECOVERY_HOLDER.into(), true));
        true
    }

    /// Closes a file. The last block keeps its recorded length, and disappears if that is 0.
    pub(super) fn close(&mut self, names: &[&str]) {
        let now = self.now;
        let node = self.get_mut(names);
        node.mtime = now;
        if let Body::File { open, blocks, .. } = &mut node.body {
            *open = None;
            if blocks.last().is_some_and(|last| last.pipeline.is_some() && last.block.length == 0) {
                blocks.pop();
            }
            if let Some(last) = blocks.last_mut() {
                last.pipeline = None;
            }
        }
    }

    pub fn append(&mut self, user: &User, path: &str, holder: &str, create: bool) -> ModelResult {
        let names = split(path);
        self.traverse(user, &names, false)?;
        let Some(node) = self.get(&names) else {
            return match create {
                true => self.create(user, path, 0o644, false, true, 1, &[], Some(holder)),
                false => Err(FileNotFound),
            };
        };
        if node.is_dir() {
            return Err(FileAlreadyExists);
        }
        require(Some(node), user, 2)?;
        let id = node.id;
        let close = self.check_open(&names, holder)?;
        // The quota must have room for the rest of the last block.
        self.check_quota(&names, |m| {
            if close {
                m.close(&names);
            }
            if let Body::File { blocks, .. } = &mut m.get_mut(&names).body
                && let Some(last) = blocks.last_mut()
            {
                last.block.length = last.block.length.max(BLOCK_SIZE);
            }
        })?;
        if close {
            self.close(&names);
        }
        if let Body::File { open, blocks, .. } = &mut self.get_mut(&names).body {
            *open = Some((holder.into(), true));
            if let Some(last) = blocks.last_mut().filter(|last| last.block.length < BLOCK_SIZE) {
                last.pipeline = Some(Vec::new());
            }
        }
        self.renewed.insert(holder.into(), self.now);
        Ok(Outcome::Opened(id))
    }

    /// Finds the present path of a node.
    pub(super) fn find(&self, id: u64) -> Option<Vec<String>> {
        fn below(node: &Node, id: u64, path: &mut Vec<String>) -> bool {
            if node.id == id {
                return true;
            }
            for (name, child) in node.children() {
                path.push(name.clone());
                if below(child, id, path) {
                    return true;
                }
                path.pop();
            }
            false
        }
        let mut path = Vec::new();
        below(&self.root, id, &mut path).then_some(path)
    }

    pub(super) fn find_open(
        &self,
        id: u64,
        holder: &str,
    ) -> Result<(Vec<String>, bool), ErrorKind> {
        let path = self.find(id).ok_or(FileNotFound)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        match self.get(&names).and_then(Node::open) {
            Some((found, append)) if found == holder => Ok((path, *append)),
            _ => Err(LeaseExpired),
        }
    }

    pub fn complete(&mut self, id: u64, holder: &str, more: &[u8]) -> ModelResult {
        let (path, _) = self.find_open(id, holder)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        if !more.is_empty() && !self.blocks(id).is_empty() {
            return Err(Unsupported);
        }
        let length = self.get(&names).map_or(0, |n| n.data().len()) + more.len();
        if !more.is_empty() && length > INLINE_LIMIT {
            return Err(Io);
        }
        let write = |m: &mut Model| {
            if let Body::File { data, .. } = &mut m.get_mut(&names).body {
                data.extend_from_slice(more);
            }
        };
        self.check_quota(&names, write)?;
        write(self);
        self.close(&names);
        Ok(Outcome::Bool(true))
    }

    pub fn abandon(&mut self, id: u64, holder: &str) -> ModelResult {
        let (path, append) = self.find_open(id, holder)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        if append {
            self.close(&names);
        } else {
            self.remove(&names);
        }
        Ok(Outcome::Done)
    }

    fn open_files(&self) -> Vec<(Vec<String>, String)> {
        fn below(node: &Node, path: &mut Vec<String>, found: &mut Vec<(Vec<String>, String)>) {
            if let Some((holder, _)) = node.open() {
                found.push((path.clone(), holder.clone()));
            }
            for (name, child) in node.children() {
                path.push(name.clone());
                below(child, path, found);
                path.pop();
            }
        }
        let mut found = Vec::new();
        below(&self.root, &mut Vec::new(), &mut found);
        found
    }

    pub fn renew(&mut self, holder: &str) -> ModelResult {
        if self.open_files().iter().any(|(_, found)| found == holder) {
            self.renewed.insert(holder.into(), self.now);
        }
        Ok(Outcome::Done)
    }

    pub fn recover(&mut self, user: &User, path: &str) -> ModelResult {
        let names = split(path);
        self.traverse(user, &names, false)?;
        let node = self.file(&names)?;
        if node.open().is_some() {
            require(Some(node), user, 2)?;
            if self.recover_block(&names, false) {
                return Ok(Outcome::Bool(false));
            }
            self.close(&names);
        }
        Ok(Outcome::Bool(true))
    }

    /// Closes all files whose lease is older than the hard limit.
    pub fn expire(&mut self) {
        for (path, holder) in self.open_files() {
            if holder != RECOVERY_HOLDER && self.now - self.renewed[&holder] > HARD_LIMIT_MS {
                let names: Vec<&str> = path.iter().map(String::as_str).collect();
                if !self.recover_block(&names, false) {
                    self.close(&names);
                }
            }
        }
    }

    pub(super) fn file(&self, names: &[&str]) -> Result<&Node, ErrorKind> {
        match self.get(names) {
            Some(node) if !node.is_dir() => Ok(node),
            _ => Err(FileNotFound),
        }
    }

    pub fn truncate(&mut self, user: &User, path: &str, length: usize) -> ModelResult {
        let names = split(path);
        self.traverse(user, &names, false)?;
        require(self.get(&names), user, 2)?;
        let node = self.file(&names)?;
        let (present, node) = (node.length(), node.clone());
        let recovery = node.blocks().last().and_then(|last| last.recovery);
        if length == present && recovery.is_some_and(|recovery| recovery.truncates) {
            return Ok(Outcome::Bool(false));
        }
        let close = self.check_open(&names, user.name)?;
        if length > present {
            return Err(HadoopIllegalArgument);
        }
        let (mut kept, mut end) = (0, 0);
        while end < length && kept < node.blocks().len() {
            end += node.blocks()[kept].block.length as usize;
            kept += 1;
        }
        if close {
            self.close(&names);
        }
        let now = self.now;
        let node = self.get_mut(&names);
        if length < present {
            node.mtime = now;
            if let Body::File { data, blocks, .. } = &mut node.body {
                data.truncate(length);
                blocks.truncate(kept);
                if let Some(last) = blocks.last_mut().filter(|_| end > length) {
                    last.block.length -= (end - length) as u64;
                    last.pipeline = Some(Vec::new());
                }
            }
        }
        Ok(Outcome::Bool(!self.recover_block(&names, true)))
    }

    pub fn concat(&mut self, user: &User, target: &str, sources: &[String]) -> ModelResult {
        let to = split(target);
        if sources.is_empty() {
            return Err(IllegalArgument);
        }
        self.traverse(user, &to, false)?;
        require(self.get(&to), user, 2)?;
        let node = self.file(&to)?;
        if node.open().is_some() {
            return Err(HadoopIllegalArgument);
        }
        let mut all = node.data().to_vec();
        let mut all_blocks = node.blocks().to_vec();
        let mut inline = !all.is_empty();
        for source in sources {
            let from = split(source);
            self.traverse(user, &from, false)?;
            require(self.get(&from), user, 4)?;
            self.require_removable(user, &from)?;
            let part = self.file(&from)?;
            let foreign = from[..from.len() - 1] != to[..to.len() - 1];
            if foreign || from == to || part.open().is_some() || part.length() == 0 {
                return Err(HadoopIllegalArgument);
            }
            inline |= !part.data().is_empty();
            all.extend_from_slice(part.data());
            all_blocks.extend_from_slice(part.blocks());
        }
        let mut unique = sources.to_vec();
        unique.sort();
        unique.dedup();
        if unique.len() < sources.len() {
            return Err(HadoopIllegalArgument);
        }
        if inline && !all_blocks.is_empty() {
            return Err(Unsupported);
        }
        if all.len() > INLINE_LIMIT {
            return Err(Io);
        }
        let join = |m: &mut Model| {
            for source in sources {
                m.remove(&split(source));
            }
            let now = m.now;
            let node = m.get_mut(&to);
            node.mtime = now;
            if let Body::File { data, blocks, .. } = &mut node.body {
                *data = all.clone();
                *blocks = all_blocks.clone();
            }
        };
        self.check_quota(&to, join)?;
        join(self);
        Ok(Outcome::Done)
    }
}
