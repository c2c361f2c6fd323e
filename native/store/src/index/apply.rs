//! Applies log records to the index. Commits and recovery use the same code, so the index always matches the log.

use super::entry::{Dedicated, Entry, Loc};
use super::{Index, Mark, Position};
use crate::format::record::{Header, Kind, decode_mark};
use crate::types::Result;

impl Index {
    /// Applies the record at `log`. Records are applied in the order of the log, each once.
    pub fn apply(&mut self, header: &Header, tail: &[u8], log: Loc) -> Result<()> {
        let end = u64::from(log.offset) + u64::from(log.len);
        if let Some(segment) = self.segments.get_mut(&log.epoch) {
            self.used_bytes += end.saturating_sub(segment.used);
            segment.used = segment.used.max(end);
            if header.moved_from != 0 {
                segment.sources.insert(header.moved_from);
            }
        }
        self.dirty.segments.insert(log.epoch);
        match header.kind {
            Kind::Shard | Kind::Sealed => self.apply_shard(header, log)?,
            Kind::Tombstone => self.apply_tombstone(header, log)?,
            Kind::Generation => self.apply_generation(header.key.pg, header.generation, log),
            Kind::Mark => self.apply_mark(header.lsn, tail, log),
            Kind::Block => {}
        }
        self.next_lsn = self.next_lsn.max(header.lsn.max(header.batch) + 1);
        self.applied = self.applied.max(Position {
            epoch: log.epoch,
            offset: end,
        });
        Ok(())
    }

    fn apply_shard(&mut self, header: &Header, log: Loc) -> Result<()> {
        let sealed = header.kind == Kind::Sealed;
        let entry = Entry {
            log,
            lsn: header.lsn,
            written_ms: header.written_ms,
            blocks: if sealed { header.block } else { 1 },
            block_bytes: header.data_len,
            bytes: if sealed {
                header.total
            } else {
                u64::from(header.data_len)
            },
            dedicated: sealed.then_some(Dedicated {
                id: header.target,
                salt: header.salt,
            }),
        };
        let old = self.lookup(&header.key)?;
        if old.is_some_and(|old| old.lsn > entry.lsn || old == entry) {
            return Ok(());
        }
        let moved = old.is_some_and(|old| old.lsn == entry.lsn);
        if let Some(old) = old {
            self.count(old.log, false);
            if !moved {
                self.drop_shard(&old);
                // This record replaces one in another segment. Note that the other segment must be freed first. Otherwise,
                // if the shard is deleted later, the old record could outlive the tombstone and bring the shard back.
                if let Some(segment) = self
                    .segments
                    .get_mut(&log.epoch)
                    .filter(|_| old.log.epoch != log.epoch)
                {
                    segment.sources.insert(old.log.epoch);
                }
            }
        }
        self.count(log, true);
        if !moved {
            self.shards += 1;
            if let Some(dedicated) = entry.dedicated {
                self.dedicated_bytes += entry.bytes;
                self.dirty.dedicated.insert(dedicated.id, true);
                self.last_epoch = self.last_epoch.max(dedicated.id);
            }
        }
        self.set(&header.key, Some(entry));
        Ok(())
    }

    fn apply_tombstone(&mut self, header: &Header, log: Loc) -> Result<()> {
        let freed = self.freed;
        if let Some(segment) = self.segments.get_mut(&log.epoch) {
            segment
                .tombstones
                .add(header.target, u64::from(log.len), freed);
        }
        if let Some(old) = self.lookup(&header.key)?.filter(|old| old.lsn < header.lsn) {
            self.count(old.log, false);
            self.drop_shard(&old);
            // The tombstone may name another segment than the one with the shard's record. That happens if a crash has
            // destroyed a newer record of the shard. Then note that the old record's segment must be freed before the
            // tombstone's segment.
            let is_other = old.log.epoch != header.target && old.log.epoch != log.epoch;
            if let Some(segment) = self.segments.get_mut(&log.epoch).filter(|_| is_other) {
                segment.sources.insert(old.log.epoch);
            }
            self.set(&header.key, None);
        }
        Ok(())
    }

    fn apply_generation(&mut self, pg: u64, generation: u64, log: Loc) {
        match self.generations.get(&pg).copied() {
            Some((known, old)) if known > generation || old == log => return,
            Some((_, old)) => self.count(old, false),
            None => {}
        }
        self.count(log, true);
        self.generations.insert(pg, (generation, log));
        self.dirty.generations.insert(pg);
    }

    fn apply_mark(&mut self, lsn: u64, tail: &[u8], log: Loc) {
        let Some((name, value)) = decode_mark(tail) else {
            return;
        };
        match self.marks.get(&name) {
            Some(old) if old.lsn > lsn || old.log == log => return,
            Some(old) => self.count(old.log, false),
            None => {}
        }
        self.count(log, true);
        self.dirty.marks.insert(name.clone());
        self.marks.insert(name, Mark { value, lsn, log });
    }

    /// Updates the counters for a removed shard, and schedules its own file, if it has one, for deletion. The caller has
    /// already subtracted the shard's record from the live bytes of its segment.
    fn drop_shard(&mut self, old: &Entry) {
        self.shards -= 1;
        if let Some(dedicated) = old.dedicated {
            self.dedicated_bytes -= old.bytes;
            self.dirty.dedicated.insert(dedicated.id, false);
            self.unlinks.push(dedicated.id);
        }
    }

    fn count(&mut self, log: Loc, live: bool) {
        if let Some(segment) = self.segments.get_mut(&log.epoch) {
            self.live_bytes -= segment.live;
            segment.live = if live {
                segment.live + u64::from(log.len)
            } else {
                segment.live - u64::from(log.len)
            };
            self.live_bytes += segment.live;
            self.dirty.segments.insert(log.epoch);
        }
    }
}
