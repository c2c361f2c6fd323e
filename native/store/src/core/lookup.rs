//! Index lookups that may read the drive. A lookup does not hold the index's lock while it reads. Otherwise a hung drive
//! would block all commits, which need that lock.

use std::collections::HashMap;
use std::sync::Arc;

use super::Core;
use super::plan::Op;
use crate::index::entry::{Entry, KeyBytes, key_bytes};
use crate::index::table::Table;
use crate::types::{Result, ShardKey, StoreError};

impl Core {
    /// The index entry of a shard.
    pub(super) fn lookup(&self, key: &ShardKey) -> Result<Option<Entry>> {
        let key = key_bytes(key);
        loop {
            self.check_index()?;
            let table = {
                let index = self.index.read();
                if let Some(entry) = index.known(&key) {
                    return Ok(entry);
                }
                index.table.clone()
            };
            if let Some(found) = self.answer_of(&table, table.shard(&key)) {
                return found;
            }
        }
    }

    /// At most `limit` sealed shards after `after`, in key order. Fewer only at the end.
    pub(super) fn page(
        &self,
        after: Option<&KeyBytes>,
        limit: usize,
    ) -> Result<Vec<(KeyBytes, Entry)>> {
        let (mut after, mut page) = (after.copied(), Vec::new());
        loop {
            self.check_index()?;
            let table = self.index.read().table.clone();
            let rows = match self.answer_of(&table, table.page(after.as_ref(), limit)) {
                Some(rows) => rows?,
                None => continue,
            };
            let end = (rows.len() == limit).then(|| rows[limit - 1].0);
            {
                let index = self.index.read();
                // A checkpoint has replaced the on-disk table since `rows` were read, so they may be outdated. Read again.
                if !Arc::ptr_eq(&index.table, &table) {
                    continue;
                }
                let left = limit - page.len();
                page.extend(index.page(after.as_ref(), end.as_ref(), rows, left));
            }
            if end.is_none() || page.len() == limit {
                return Ok(page);
            }
            after = end;
        }
    }

    /// Whether the segment file with this id holds a completed (sealed) shard that has not been deleted.
    pub(super) fn holds_dedicated(&self, id: u64) -> Result<bool> {
        loop {
            self.check_index()?;
            let table = {
                let index = self.index.read();
                if let Some(live) = index.known_dedicated(id) {
                    return Ok(live);
                }
                index.table.clone()
            };
            if let Some(found) = self.answer_of(&table, table.holds_dedicated(id)) {
                return found;
            }
        }
    }

    /// Looks up all shards that `ops` may change and keeps the entries in memory until the commit ends. So the commit does
    /// not read the drive while it holds the index's lock. The caller holds the log's lock, so no other thread changes
    /// shards meanwhile.
    pub(super) fn prefetch_entries(&self, ops: &[Op]) -> Result<()> {
        let mut prefetched = HashMap::new();
        let mut look = |key: &ShardKey| -> Result<()> {
            prefetched.insert(key_bytes(key), self.lookup(key)?);
            Ok(())
        };
        for op in ops {
            match op {
                Op::Put { key, .. } => look(key)?,
                Op::Seal { stream, .. } => look(&stream.key)?,
                Op::Delete { keys } => keys.iter().try_for_each(|(key, _)| look(key))?,
                Op::Move(moved) => look(&moved.header.key)?,
                Op::Generation { .. } | Op::Mark { .. } => {}
            }
        }
        self.index.write().prefetched = prefetched;
        Ok(())
    }

    /// Passes on the result of a read from the on-disk index table. Returns `None` if the read has failed and the table has
    /// been replaced since; the caller must then retry. That happens when a checkpoint runs out of space, because redb then
    /// refuses all reads until its file is reopened.
    fn answer_of<T>(&self, table: &Arc<Table>, answer: Result<T>) -> Option<Result<T>> {
        if let Err(StoreError::Io(_)) = answer {
            let _over = self.checkpointing.lock();
            if !Arc::ptr_eq(&self.index.read().table, table) {
                return None;
            }
        }
        Some(self.index_answer(answer))
    }
}
