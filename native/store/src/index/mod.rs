//! The index: the position of each shard. It is derived from the log ([`Index::apply`]). Changes since the last checkpoint
//! are kept in memory. After a restart they are read from the log again.

mod apply;
mod backend;
mod check;
mod checkpoint;
pub mod entry;
mod scan;
pub mod table;
mod tombstones;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use backend::Unreadable;
use entry::{ENTRY_BYTES, Entry, KEY_BYTES, KeyBytes, Loc, key_bytes};
use redb::{Database, TableDefinition};
use table::Table;

use crate::disk::File;
use crate::types::{Result, ShardKey, StoreError};

pub use check::check_file;
pub use tombstones::Tombstones;

/// File of the index in the drive's folder.
pub const INDEX_FILE: &str = "index.redb";

const SHARDS: TableDefinition<&[u8; KEY_BYTES], &[u8; ENTRY_BYTES]> =
    TableDefinition::new("shards");
/// The ids of the files that each hold one large, completely written shard.
const DEDICATED: TableDefinition<u64, ()> = TableDefinition::new("dedicated");
const SEGMENTS: TableDefinition<u64, &[u8]> = TableDefinition::new("segments");
const GENERATIONS: TableDefinition<u64, (u64, u64, u32, u32)> = TableDefinition::new("generations");
const MARKS: TableDefinition<&str, (&str, u64, u64, u32, u32)> = TableDefinition::new("marks");
const META: TableDefinition<&str, u64> = TableDefinition::new("meta");

/// A position in the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Position {
    pub epoch: u64,
    pub offset: u64,
}

/// What the index knows about one segment file of the log. It is "shared" because it holds the records of many shards.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SharedSegment {
    /// The number in the file's name. It stays the same when the file is reused.
    pub slot: u64,
    pub salt: u64,
    /// End of the last record.
    pub used: u64,
    /// The bytes of the live records: current shards and seals, and the newest generations and marks. Tombstones are counted
    /// separately.
    pub live: u64,
    /// The segments that hold older copies of this segment's records, because shards were moved or written again. Some of
    /// them may have been freed already.
    ///
    /// They must be freed before this segment. When a shard is deleted, its tombstone is kept only as long as the segment
    /// with the newest copy. An older copy that outlived that segment would bring the shard back.
    pub sources: BTreeSet<u64>,
    pub tombstones: Tombstones,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mark {
    pub value: String,
    pub lsn: u64,
    pub log: Loc,
}

/// What has changed since the last checkpoint, apart from the entries of shards, which are in `Recent`.
#[derive(Clone, Default)]
struct Dirty {
    generations: BTreeSet<u64>,
    marks: BTreeSet<String>,
    segments: BTreeSet<u64>,
    /// Dedicated segments that were added (true) or removed (false).
    dedicated: BTreeMap<u64, bool>,
}

type Recent = BTreeMap<KeyBytes, Option<Entry>>;

/// Maps each shard to its position on the drive.
///
/// Do not read the drive while you hold the index's lock, because commits and the main thread wait for that lock. Note that
/// [`Index::lookup`] and [`Index::apply`] read the drive for keys that [`Index::known`] does not have in memory.
pub struct Index {
    /// The index file. Only checkpoints change it.
    pub file: Arc<dyn File>,
    /// The redb database in the index file, or `None` after `close`.
    db: Option<Arc<Database>>,
    /// True if the file was opened read-only because the drive is full. The next checkpoint tries to reopen it for writing.
    pub read_only: bool,
    pub table: Arc<Table>,
    /// Changes that are newer than `table`. `flushing` holds those that a checkpoint is writing, `recent` the newest.
    flushing: Arc<Recent>,
    flushing_dedicated: Arc<BTreeMap<u64, bool>>,
    recent: Recent,
    /// The entries of the shards that the current commit may change. They are loaded before the commit, so that it need not
    /// read the drive while it holds the index's lock.
    pub prefetched: HashMap<KeyBytes, Option<Entry>>,
    dirty: Dirty,
    pub generations: HashMap<u64, (u64, Loc)>,
    pub marks: BTreeMap<String, Mark>,
    pub segments: BTreeMap<u64, SharedSegment>,
    /// The sums of `used` and of `live` over `segments`. A large drive has too many segments to add them up every second.
    pub used_bytes: u64,
    pub live_bytes: u64,
    /// The id (epoch) of the segment that receives new records, or 0 if there is none. An id never becomes active again.
    pub active: u64,
    /// The ids of the files of deleted large shards. An id is added only after the deletion is durable in the log. A
    /// background thread then removes the file.
    pub unlinks: Vec<u64>,
    pub shards: u64,
    pub dedicated_bytes: u64,
    /// Number of segments freed since the drive was created.
    pub freed: u64,
    pub applied: Position,
    /// Number of checkpoints since the drive was created, as stored in the file.
    pub checkpoints: u64,
    /// Log position of the last checkpoint.
    pub checkpointed: Position,
    pub next_lsn: u64,
    /// Highest epoch, or id of a dedicated segment, that has been used.
    pub last_epoch: u64,
}

impl Index {
    /// Looks a shard up in memory only. Returns `Some(None)` if the shard is known not to exist, and `None` if memory has no
    /// answer, so that the on-disk table must be read.
    pub fn known(&self, key: &KeyBytes) -> Option<Option<Entry>> {
        let changed = self.recent.get(key).or_else(|| self.flushing.get(key));
        changed.or_else(|| self.prefetched.get(key)).copied()
    }

    pub fn lookup(&self, key: &ShardKey) -> Result<Option<Entry>> {
        let key = key_bytes(key);
        self.known(&key).map_or_else(|| self.table.shard(&key), Ok)
    }

    fn set(&mut self, key: &ShardKey, entry: Option<Entry>) {
        let key = key_bytes(key);
        // Update the prefetched copy too. A checkpoint may move `recent` to the drive during this commit, and the commit
        // must still find the new entry in memory.
        if let Some(prefetched) = self.prefetched.get_mut(&key) {
            *prefetched = entry;
        }
        self.recent.insert(key, entry);
    }

    pub fn generation(&self, pg: u64) -> u64 {
        self.generations
            .get(&pg)
            .map_or(0, |(generation, _)| *generation)
    }

    /// Changes that wait for the next checkpoint.
    pub fn pending(&self) -> usize {
        self.recent.len()
            + self.dirty.generations.len()
            + self.dirty.marks.len()
            + self.dirty.segments.len()
    }

    /// Whether the file with this id holds a complete, undeleted shard. Returns `None` if memory has no answer, so that the
    /// on-disk table must be read.
    pub fn known_dedicated(&self, id: u64) -> Option<bool> {
        let changed = self.dirty.dedicated.get(&id);
        changed
            .or_else(|| self.flushing_dedicated.get(&id))
            .copied()
    }

    /// Adds a new, empty shared segment.
    pub fn add_segment(&mut self, epoch: u64, shared: SharedSegment) {
        self.last_epoch = self.last_epoch.max(epoch);
        self.insert_segment(epoch, shared);
        self.dirty.segments.insert(epoch);
    }

    fn insert_segment(&mut self, epoch: u64, shared: SharedSegment) {
        self.used_bytes += shared.used;
        self.live_bytes += shared.live;
        self.segments.insert(epoch, shared);
    }

    pub fn remove_segment(&mut self, epoch: u64) {
        self.freed += 1;
        if let Some(shared) = self.segments.remove(&epoch) {
            self.used_bytes -= shared.used;
            self.live_bytes -= shared.live;
        }
        self.dirty.segments.insert(epoch);
    }

    /// Returns a segment that still has older copies of the records in `shared`, and so must be freed first. Returns `None`
    /// if there is none.
    pub fn source_of(&self, shared: &SharedSegment) -> Option<u64> {
        let mut sources = shared.sources.iter().copied();
        sources.find(|source| self.segments.contains_key(source))
    }
}

/// Converts an error of redb. A failed write is passed on as an I/O error. Other errors mean that the index is damaged.
fn index_error(error: impl Into<redb::Error>) -> StoreError {
    match error.into() {
        redb::Error::Io(error) => match error.get_ref() {
            Some(reading) if reading.is::<Unreadable>() => StoreError::Index(reading.to_string()),
            _ => error.into(),
        },
        // redb returns these after an earlier I/O error, which was already reported. They do not mean that the index is
        // damaged.
        error @ (redb::Error::PreviousIo | redb::Error::DatabaseClosed) => {
            StoreError::Io(Arc::new(std::io::Error::other(format!("index: {error}"))))
        }
        error => StoreError::Index(error.to_string()),
    }
}

/// redb may panic when a page is damaged. Treat that as an error.
fn guarded<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    std::panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic_text(panic.as_ref());
        Err(StoreError::Index(format!("panic: {text}")))
    })
}

pub fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "without a message".to_owned())
}

fn damaged(what: &str) -> StoreError {
    StoreError::Index(format!("{what} is damaged"))
}
