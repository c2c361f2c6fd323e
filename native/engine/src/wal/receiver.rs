//! Receives one log as a synchronous standby. WAL that arrives during one flush is written together in the next.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anvil_store::DriveStore;
use bytes::{Buf, Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use super::connect::{WalLogin, connect};
use super::copies::{self, Copies, WalCopy};
use super::records::{StoredWal, WalPosition, last_run};
use super::server::{self, Fork, segment_start};
use super::stored::{read_record, records_by_drive};
use super::wire::{Connection, Streamed};
use crate::context::Context;
use crate::drives::Drives;
use crate::error::{Error, Result};
use crate::id::Id128;

/// Received WAL is collected into one record. At this size, the record is written even if more WAL has already arrived.
const MAX_RECORD_BYTES: usize = 768 * 1024;
/// Pause before the next attempt to connect.
const RETRY: Duration = Duration::from_millis(200);
/// Pause after the server's log has turned out to be another one. Each attempt lists all records.
const RETRY_DIVERGED: Duration = Duration::from_secs(5);
const DIVERGED: &str = "the drives hold a log that the server does not have: was the database put back from a snapshot?";

/// Where the WAL comes from.
#[derive(Clone)]
pub struct WalSource {
    pub login: WalLogin,
    /// The name of the standby and of its replication slot, which makes Postgres keep the WAL that is not confirmed yet.
    pub slot: String,
    /// The system identifier and timeline that the server must have. With `None`, any server is accepted.
    pub expected: Option<(String, u32)>,
    /// The timeline and position at which the newest base backup starts. Drives without WAL begin there, if Postgres still
    /// has it.
    pub backup: Option<(u32, u64)>,
    /// The server must have all WAL that the drives hold of this timeline and later ones. With `None`, it may have left
    /// some behind at a fork, as a restore does on purpose.
    pub continues_timeline: Option<u32>,
}

#[derive(Clone, Debug, Default)]
pub struct WalStatus {
    /// Why no WAL arrives. Empty while the stream works.
    pub error: String,
    pub timeline: u32,
    /// The position up to which the WAL has been received.
    pub position: u64,
    pub copies: Vec<WalCopy>,
    /// The WAL position from which the drives hold the log without a gap.
    pub whole_since: u64,
}

pub struct WalReceiver {
    log: u32,
    pub(super) context: Arc<Context>,
    drives: Arc<Drives>,
    pub(super) copies: Mutex<Copies>,
    state: Mutex<WalStatus>,
    running: Mutex<Option<JoinHandle<()>>>,
}

/// Where a stream begins.
struct Start {
    position: u64,
    /// What the drives already hold from `position` on. The server must send the same bytes.
    known: Bytes,
    /// The drives that hold the log up to the end of `known`.
    holders: Vec<WalCopy>,
}

impl WalReceiver {
    pub(super) fn new(log: u32, context: Arc<Context>, drives: Arc<Drives>) -> Arc<WalReceiver> {
        Arc::new(WalReceiver {
            log,
            context,
            drives,
            copies: Mutex::default(),
            state: Mutex::default(),
            running: Mutex::default(),
        })
    }

    /// Sets the drives that may hold the WAL, best first, and the wanted number of copies. With `confirms_unstored`, WAL
    /// that no drive takes is confirmed all the same. Otherwise, the stream ends.
    pub fn set_drives(&self, candidates: Vec<Id128>, wanted: usize, confirms_unstored: bool) {
        let mut copies = self.copies.lock();
        copies.candidates = candidates;
        copies.wanted = wanted;
        copies.confirms_unstored = confirms_unstored;
    }

    /// Copies the WAL until [`Self::stop`]. Connects again whenever the stream ends.
    pub fn start(self: &Arc<Self>, source: WalSource) {
        let receiver = Arc::downgrade(self);
        self.state.lock().error = "connecting".into();
        let task = self.context.handle().spawn(async move {
            while let Some(receiver) = receiver.upgrade() {
                let Err(error) = receiver.copy(&source).await;
                tracing::debug!(%error, "the WAL stream of the metadata database has ended");
                let is_diverged = error.text == DIVERGED;
                receiver.state.lock().error = error.text;
                drop(receiver);
                tokio::time::sleep(if is_diverged { RETRY_DIVERGED } else { RETRY }).await;
            }
        });
        if let Some(before) = self.running.lock().replace(task) {
            before.abort();
        }
    }

    /// When this resolves, nothing more is confirmed (rule `one-database`).
    pub async fn stop(&self) {
        let running = self.running.lock().take();
        if let Some(running) = running {
            running.abort();
            // The result only says that the task was aborted.
            let _ = running.await;
        }
        self.state.lock().error = "stopped".into();
    }

    pub fn status(&self) -> WalStatus {
        let copies = self.copies.lock().active.clone();
        WalStatus {
            copies,
            ..self.state.lock().clone()
        }
    }

    async fn copy(&self, source: &WalSource) -> Result<Infallible> {
        let Err(error) = self.copy_from_slot(source).await;
        if server::is_slot_invalid(&error) || server::is_file_missing(&error) {
            // The slot keeps nothing that can be streamed. The next attempt makes a new one.
            let mut connection = connect(&source.login, &source.slot).await?;
            server::drop_slot(&mut connection, &source.slot).await?;
        }
        Err(error)
    }

    async fn copy_from_slot(&self, source: &WalSource) -> Result<Infallible> {
        let mut connection = connect(&source.login, &source.slot).await?;
        let (timeline, flushed) = server::identify(&mut connection, &source.expected).await?;
        let forks = server::forks(&mut connection, timeline).await?;
        let first_timeline = timeline.min(source.continues_timeline.unwrap_or(timeline));
        let held = records_by_drive(&self.drives, Some(self.at(first_timeline, 0))).await;
        if let Some(since) = source.continues_timeline {
            let mut records = held.iter().flat_map(|(_, records)| records);
            let is_lacking = |record: &StoredWal| {
                let at = record.at;
                (at.log == self.log && at.timeline >= since && at.timeline != timeline)
                    && !is_before_fork(record, &forks)
            };
            if records.any(is_lacking) {
                return Err(Error::internal(DIVERGED));
            }
        }
        // After a promotion, a slot may point to a segment that exists only in an earlier timeline.
        let first_segment = forks.last().map_or(0, |fork| segment_start(fork.position));
        let kept = server::oldest_kept(&mut connection, &source.slot).await?;
        let mut records = held.iter().flat_map(|(_, records)| records);
        let has_begun = records.any(|record| record.at.timeline == timeline);
        if let Some(fork) = forks.last().filter(|_| !has_begun && kept < first_segment) {
            match self.finish_timeline(source, fork, kept).await {
                Err(error) if !server::is_file_missing(&error) => return Err(error),
                _ => {}
            }
        }
        let kept = kept.max(first_segment);
        let backup = source.backup.filter(|(of, _)| *of == timeline);
        let backup = backup.map(|(_, position)| segment_start(position));
        let otherwise = backup.unwrap_or(kept);
        let start = self.preferred_start(held, timeline, otherwise).await;
        let end = start.position + start.known.len() as u64;
        if end > flushed {
            return Err(Error::internal(DIVERGED));
        }
        let holders = if end >= kept {
            start.holders.clone()
        } else {
            Vec::new()
        };
        let Err(error) = self.stream(connection, source, timeline, start).await;
        if !server::is_file_missing(&error) {
            return Err(error);
        }
        let start = Start {
            position: end.max(kept),
            known: Bytes::new(),
            holders,
        };
        let connection = connect(&source.login, &source.slot).await?;
        self.stream(connection, source, timeline, start).await
    }

    fn at(&self, timeline: u32, position: u64) -> WalPosition {
        WalPosition {
            log: self.log,
            timeline,
            position,
        }
    }

    /// Stores what the drives lack of the timeline before `fork`, so that a backup from before a failover stays restorable.
    /// The new timeline has a copy of the segment with the fork. Does nothing if the drives' log ends before `kept`.
    async fn finish_timeline(&self, source: &WalSource, fork: &Fork, kept: u64) -> Result<()> {
        let from = self.at(fork.parent, kept.saturating_sub(1));
        let held = records_by_drive(&self.drives, Some(from)).await;
        let records = held.iter().flat_map(|(_, records)| records);
        let ends = records.filter(|record| record.at.is_beside(from));
        let until = segment_start(fork.position);
        let Some(end) = ends.map(StoredWal::end).max().filter(|end| *end < until) else {
            return Ok(());
        };
        let mut at = self.at(fork.parent, end);
        let mut connection = connect(&source.login, &source.slot).await?;
        server::identify(&mut connection, &source.expected).await?;
        server::start_stream(&mut connection, &source.slot, at).await?;
        let mut record = BytesMut::new();
        while at.position < until {
            let Streamed::Wal { start, data, .. } = connection.streamed().await? else {
                continue;
            };
            require_start(start, at.position + record.len() as u64)?;
            record.extend_from_slice(&data);
            let bytes = record.len() as u64;
            if record.len() >= MAX_RECORD_BYTES || at.position + bytes >= until {
                self.store(StoredWal { at, bytes }, record.split().freeze())
                    .await?;
                at.position += bytes;
            }
        }
        Ok(())
    }

    /// Continues at the last record of the drives. If they hold nothing behind `otherwise`, begins there.
    async fn preferred_start(
        &self,
        by_drive: Vec<(DriveStore, Vec<StoredWal>)>,
        timeline: u32,
        otherwise: u64,
    ) -> Start {
        let mut runs = Vec::new();
        for (store, held) in by_drive {
            let run = last_run(&held, self.log, timeline);
            runs.extend(run.map(|(since, last)| (store, since, last)));
        }
        let end = runs.iter().map(|(.., last)| last.end()).max();
        let Some(end) = end.filter(|end| *end >= otherwise) else {
            return Start {
                position: otherwise,
                known: Bytes::new(),
                holders: Vec::new(),
            };
        };
        runs.retain(|(.., last)| last.end() == end);
        runs.sort_by_key(|(_, since, _)| *since);
        let mut known = Bytes::new();
        for (store, _, last) in &runs {
            // Scrubbing reports a damaged record. Without any copy of it, there is nothing to compare.
            if let Ok(bytes) = read_record(store, *last).await {
                known = bytes;
                break;
            }
        }
        let holders = runs.iter().map(|(store, since, _)| WalCopy {
            drive: store.drive(),
            since: *since,
        });
        Start {
            position: end - known.len() as u64,
            holders: holders.collect(),
            known,
        }
    }

    async fn stream(
        &self,
        mut connection: Connection,
        source: &WalSource,
        timeline: u32,
        start: Start,
    ) -> Result<Infallible> {
        let Start {
            position: mut received,
            mut known,
            holders,
        } = start;
        server::start_stream(&mut connection, &source.slot, self.at(timeline, received)).await?;
        let mut at = self.at(timeline, received + known.len() as u64);
        // A confirmation covers everything before its position. So confirm nothing until the drives hold the WAL that ends
        // there: a restore must see how far this node has confirmed.
        let mut has_end = !holders.is_empty();
        self.begin(at, holders);
        let mut record = BytesMut::new();
        let (mut confirmed, mut announced) = (0, 0);
        loop {
            if known.is_empty() && has_end && confirmed < at.position {
                confirmed = at.position;
                connection.confirm(confirmed).await?;
                self.state.lock().error.clear();
            }
            match connection.streamed().await? {
                Streamed::KeepAlive { reply: true } => connection.confirm(confirmed).await?,
                Streamed::KeepAlive { reply: false } => {}
                Streamed::Wal {
                    start,
                    end,
                    mut data,
                } => {
                    require_start(start, received)?;
                    received += data.len() as u64;
                    let repeated = known.len().min(data.len());
                    if known.split_to(repeated) != data[..repeated] {
                        return Err(Error::internal(DIVERGED));
                    }
                    data.advance(repeated);
                    announced = end;
                    let coming = end.saturating_sub(received).min(MAX_RECORD_BYTES as u64);
                    record.reserve(data.len() + coming as usize);
                    record.extend_from_slice(&data);
                }
            }
            // A commit is at the end of what the server has flushed, so a flush of an earlier part would only delay it.
            let mut is_more_coming = || received < announced || connection.has_more();
            if record.is_empty() || (record.len() < MAX_RECORD_BYTES && is_more_coming()) {
                continue;
            }
            let bytes = record.len() as u64;
            self.store(StoredWal { at, bytes }, record.split().freeze())
                .await?;
            at.position += bytes;
            has_end = true;
        }
    }

    fn begin(&self, at: WalPosition, holders: Vec<WalCopy>) {
        let since = holders.iter().map(|copy| copy.since).min();
        self.copies.lock().active = holders;
        let mut state = self.state.lock();
        state.timeline = at.timeline;
        state.position = at.position;
        state.whole_since = since.unwrap_or(at.position);
    }

    async fn store(&self, record: StoredWal, data: Bytes) -> Result<()> {
        let target_of = |drive: &Id128| self.context.registry.local_target(drive);
        let stall = self.context.limits.stall;
        let is_stored = copies::write(&self.copies, target_of, stall, record.at, data).await;
        if !is_stored && !self.copies.lock().confirms_unstored {
            return Err(Error::internal("no drive of this node takes the log"));
        }
        let mut state = self.state.lock();
        state.position = record.end();
        if !is_stored {
            state.whole_since = record.end();
        }
        Ok(())
    }
}

fn require_start(start: u64, expected: u64) -> Result<()> {
    if start == expected {
        return Ok(());
    }
    Err(Error::internal(format!(
        "Postgres sent the WAL from {start:X} on instead of {expected:X}"
    )))
}

/// Whether a record of an earlier timeline is part of the server's history.
fn is_before_fork(record: &StoredWal, forks: &[Fork]) -> bool {
    let contains = |fork: &Fork| fork.parent == record.at.timeline && record.end() <= fork.position;
    forks.iter().any(contains)
}
