//! Opens a drive: loads the last checkpoint of the index and applies the newer records of the log.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{ErrorKind, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use parking_lot::{Mutex, RwLock};

use super::files::{FileId, Files, SEGMENTS_DIR};
use super::read::units_match;
use super::rollover::{Active, Log};
use super::scan::Scan;
use super::{Core, CoreOptions, failure};
use crate::disk::{Disk, File, is_gone, is_no_space};
use crate::format::align;
use crate::format::checksum::{Masks, SegmentUse};
use crate::format::identity::Identity;
use crate::format::record::{HEADER_BYTES, Header, Kind};
use crate::format::segment::{SHARED_START, SegmentHeader, SegmentKind};
use crate::index::entry::Loc;
use crate::index::{INDEX_FILE, Index, SharedSegment};
use crate::limits::PAGE_BYTES;
use crate::types::{OpenReport, Result, StoreError};

/// The segment files of a drive.
struct SegmentFiles {
    /// The file number (slot) and header of each segment of the log. The header is `None` if both of its copies are damaged.
    shared: Vec<(u64, Option<SegmentHeader>)>,
    /// The slot and length of each of those files that has a header.
    lengths: Vec<(u64, u64)>,
    dedicated: Vec<u64>,
}

/// A record that recovery has read from the log, but has not applied to the index yet.
struct Pending {
    header: Header,
    tail: Vec<u8>,
    loc: Loc,
    place: SegmentUse,
    file: Arc<dyn File>,
}

impl Core {
    pub fn open(
        disk: Arc<dyn Disk>,
        identity: Identity,
        options: CoreOptions,
    ) -> Result<(Self, OpenReport)> {
        let start = disk.now_ms();
        failure::refuse_failed(disk.as_ref())?;
        let mut report = OpenReport {
            drive: identity.drive,
            format_version: identity.format_version,
            io: disk.name(),
            ..OpenReport::default()
        };
        let found = look(disk.as_ref(), &identity)?;
        let fresh = disk.open(INDEX_FILE).is_err();
        let recovered = open_index(disk.as_ref(), &options)
            .and_then(|index| recover(&disk, &identity, index, &found, &mut report));
        let (mut index, log) = match recovered {
            Ok(recovered) => recovered,
            Err(error) if is_of_the_drive(&error) => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "the index is damaged; rebuilding it from the log");
                disk.remove(INDEX_FILE)?;
                report.recovered_records = 0;
                report.index_rebuilt = true;
                let index = open_index(disk.as_ref(), &options)?;
                recover(&disk, &identity, index, &found, &mut report)?
            }
        };
        report.index_rebuilt |= fresh && report.recovered_records > 0;
        report.dropped_unsealed = drop_unsealed(disk.as_ref(), &index, &found)?;

        let epochs = found
            .shared
            .iter()
            .filter_map(|(_, header)| Some(header.as_ref()?.place.epoch));
        let last_epoch = epochs
            .chain(found.dedicated.iter().copied())
            .chain([index.last_epoch])
            .max()
            .unwrap_or(0);
        index.active = log.active.as_ref().map_or(0, |active| active.place.epoch);
        let core = Self {
            files: Files::new(disk.clone(), options.open_files),
            disk,
            identity,
            options,
            index: RwLock::new(index),
            log: Mutex::new(log),
            short_segments: Mutex::default(),
            streams: Mutex::new(HashMap::new()),
            next_epoch: AtomicU64::new(last_epoch + 1),
            failure: Mutex::new(None),
            index_lost: AtomicBool::new(false),
            folder_gone: AtomicBool::new(false),
            full: AtomicBool::new(false),
            space: Mutex::default(),
            dir: Default::default(),
            checkpointing: Mutex::default(),
            compaction: Mutex::default(),
            stats: Default::default(),
        };
        for (slot, len) in found.lengths {
            core.note_length(slot, len);
        }
        if core.index.read().read_only {
            core.space_ran_out();
        } else if report.recovered_records > 0 {
            match core.checkpoint() {
                Ok(()) | Err(StoreError::Full) => {}
                Err(error) => return Err(error),
            }
        }
        core.remove_unused_files();
        core.release_retired(&mut core.log.lock());
        core.update_free_space();
        report.recovery_ms = core.disk.now_ms().saturating_sub(start);
        Ok((core, report))
    }
}

fn is_of_the_drive(error: &StoreError) -> bool {
    match error {
        StoreError::Io(error) => error.raw_os_error().is_some(),
        StoreError::Index(_) => false,
        _ => true,
    }
}

fn open_index(disk: &dyn Disk, options: &CoreOptions) -> Result<Index> {
    let file = match disk.open(INDEX_FILE) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let file = disk.create(INDEX_FILE)?;
            disk.sync_dir("")
                .map_err(|error| in_doubt(disk, "fsync of the folder", &error))?;
            file
        }
        Err(error) => return Err(error.into()),
    };
    Index::open(file, options.index_cache_bytes).map_err(|error| match error {
        StoreError::Io(error) if error.raw_os_error().is_some() => in_doubt(disk, "index", &error),
        error => error,
    })
}

/// Handles a write or fsync that has failed while the drive was being opened. It marks the drive as failed on disk, unless
/// its folder is gone. Without that, the next attempt to open it would trust bytes that are only in the page cache.
fn in_doubt(disk: &dyn Disk, what: &str, error: &std::io::Error) -> StoreError {
    let reason = format!("{what}: {error}");
    if !is_gone(error) {
        failure::write_failed_file(disk, &reason);
    }
    StoreError::Failed(reason)
}

fn look(disk: &dyn Disk, identity: &Identity) -> Result<SegmentFiles> {
    let mut found = SegmentFiles {
        shared: Vec::new(),
        lengths: Vec::new(),
        dedicated: Vec::new(),
    };
    for name in disk.list(SEGMENTS_DIR)? {
        match FileId::parse(&name) {
            Some(FileId::Shared(slot)) => {
                let file = disk.open(&FileId::Shared(slot).path())?;
                let mut pages = vec![0; SHARED_START as usize];
                let read = file.read_at(&mut pages, 0)?;
                let (first, second) = pages[..read].split_at(read.min(PAGE_BYTES as usize));
                let copies =
                    [first, second].map(|page| SegmentHeader::decode(&identity.drive, page));
                let header = copies
                    .into_iter()
                    .flatten()
                    .max_by_key(|header| (header.place.epoch, header.kind as u8));
                if header.is_some() {
                    found.lengths.push((slot, file.len()?));
                }
                found.shared.push((slot, header));
            }
            Some(FileId::Dedicated(id)) => found.dedicated.push(id),
            None => tracing::warn!(name, "ignoring a file that is not a segment"),
        }
    }
    Ok(found)
}

/// Applies log records that are newer than the index.
fn recover(
    disk: &Arc<dyn Disk>,
    identity: &Identity,
    mut index: Index,
    found: &SegmentFiles,
    report: &mut OpenReport,
) -> Result<(Index, Log)> {
    let mut log = Log::default();
    let mut to_scan: BTreeMap<u64, (u64, SegmentUse)> = BTreeMap::new();
    let checkpointed = index.checkpointed;
    // Forget the empty segments whose files are missing. They were removed after the last checkpoint. A missing segment that
    // still had live shards stays in the index, so that reads report those shards as damaged. Its file number (slot) is not
    // reused.
    let files: BTreeSet<u64> = found.shared.iter().map(|(slot, _)| *slot).collect();
    let gone = index
        .segments
        .iter()
        .filter(|(_, shared)| shared.live == 0 && !files.contains(&shared.slot));
    let gone: Vec<u64> = gone.map(|(epoch, _)| *epoch).collect();
    gone.into_iter()
        .for_each(|epoch| index.remove_segment(epoch));
    let slots = files
        .iter()
        .copied()
        .chain(index.segments.values().map(|shared| shared.slot));
    log.next_slot = slots.max().map_or(0, |slot| slot + 1);
    let mut in_slot: HashMap<u64, Vec<(u64, u64)>> = HashMap::new();
    for (epoch, shared) in &index.segments {
        let known = in_slot.entry(shared.slot).or_default();
        known.push((*epoch, shared.salt));
    }
    for (slot, header) in &found.shared {
        let known = in_slot.remove(slot).unwrap_or_default();
        let Some(header) = header else {
            match known.first().copied() {
                // The segment's header is damaged, but the index knows its epoch and salt. So its records can still be read.
                Some((epoch, salt)) if epoch >= checkpointed.epoch => {
                    to_scan.insert(
                        epoch,
                        (
                            *slot,
                            SegmentUse {
                                drive: identity.drive,
                                epoch,
                                salt,
                            },
                        ),
                    );
                }
                Some(_) => {}
                // The file has no valid header and is unknown to the index. Do not delete it, because it may still hold
                // shards.
                None => tracing::warn!(slot, "ignoring a segment without a valid header"),
            }
            continue;
        };
        let epoch = header.place.epoch;
        for (old, _) in known {
            if old != epoch || header.kind == SegmentKind::Free {
                index.remove_segment(old);
            }
        }
        if header.kind == SegmentKind::Free
            || (epoch < checkpointed.epoch && !index.segments.contains_key(&epoch))
        {
            log.retired.push((epoch, *slot));
        } else if epoch >= checkpointed.epoch {
            to_scan.insert(epoch, (*slot, header.place));
        }
    }
    for (epoch, (slot, place)) in &to_scan {
        if !index.segments.contains_key(epoch) {
            let shared = SharedSegment {
                slot: *slot,
                salt: place.salt,
                used: SHARED_START,
                ..SharedSegment::default()
            };
            index.add_segment(*epoch, shared);
        }
    }

    let mut pending: Vec<Pending> = Vec::new();
    let mut last: Option<Active> = None;
    for (epoch, (slot, place)) in &to_scan {
        let file = disk.open(&FileId::Shared(*slot).path())?;
        let from = if *epoch == checkpointed.epoch {
            checkpointed.offset.max(SHARED_START)
        } else {
            SHARED_START
        };
        let mut scan = Scan::new(file.clone(), *place, from)?;
        let mut tail = index
            .segments
            .get(epoch)
            .map_or(SHARED_START, |shared| shared.used);
        let mut records = 0;
        while let Some((header, bytes, loc)) = scan.next()? {
            if pending
                .first()
                .is_some_and(|first| first.header.batch != header.batch)
            {
                // A new batch starts here. It was written only after the previous batch was durable, so the previous records
                // are safe.
                apply_all(&mut index, pending.drain(..), report)?;
            }
            tail = tail.max(u64::from(loc.offset) + u64::from(loc.len));
            records += 1;
            pending.push(Pending {
                header,
                tail: bytes,
                loc,
                place: *place,
                file: file.clone(),
            });
        }
        if records > 0 {
            // Flush the log now. The previous process may have died between a write and its fsync, so these records may be
            // only in the page cache.
            file.sync()
                .map_err(|error| in_doubt(disk.as_ref(), "fsync of the log", &error))?;
        }
        if tail > SHARED_START {
            let active = Active {
                place: *place,
                slot: *slot,
                size: file.len()?,
                file,
                direct: None,
                tail: align(tail, PAGE_BYTES),
            };
            last = Some(active);
        }
    }
    let whole = drop_torn(disk.as_ref(), pending, &index)?;
    apply_all(&mut index, whole.into_iter(), report)?;

    let newest = last.as_ref().map_or(0, |active| active.place.epoch);
    for (epoch, (slot, _)) in to_scan.range(newest + 1..) {
        index.remove_segment(*epoch);
        log.retired.push((*epoch, *slot));
    }
    log.active = last;
    log.next_lsn = index.next_lsn;
    Ok((index, log))
}

fn apply_all(
    index: &mut Index,
    records: impl Iterator<Item = Pending>,
    report: &mut OpenReport,
) -> Result<()> {
    for record in records {
        index.apply(&record.header, &record.tail, record.loc)?;
        report.recovered_records += 1;
    }
    Ok(())
}

/// A crash may have left the last batch of the log half written. Returns those of its records that are complete. Erases the
/// headers of the others, so that they do not later look like acknowledged shards that were damaged.
fn drop_torn(disk: &dyn Disk, pending: Vec<Pending>, index: &Index) -> Result<Vec<Pending>> {
    let mut whole = Vec::new();
    for record in pending {
        // A record that compaction has moved may fail its checksum because the original was already damaged. Keep it if the
        // original's segment has been freed, which proves that the move was completed.
        let moved = record.header.moved_from;
        if is_whole(&record)? || (moved != 0 && !index.segments.contains_key(&moved)) {
            whole.push(record);
            continue;
        }
        let offset = u64::from(record.loc.offset);
        let wiped = record
            .file
            .write_at(&[IoSlice::new(&[0; HEADER_BYTES])], offset);
        if wiped.as_ref().is_err_and(is_no_space) {
            return Err(StoreError::Full);
        }
        let wiped = wiped.and_then(|()| record.file.sync());
        wiped.map_err(|error| in_doubt(disk, "overwriting a torn record", &error))?;
    }
    Ok(whole)
}

fn is_whole(record: &Pending) -> Result<bool> {
    if record.header.kind != Kind::Shard {
        return Ok(true);
    }
    let mut data = vec![0; record.header.data_len as usize];
    crate::disk::read_exact_at(
        record.file.as_ref(),
        &mut data,
        u64::from(record.loc.offset) + record.header.data_offset(),
    )?;
    Ok(units_match(
        &Masks::new(&record.place, &record.header.key, 0),
        0,
        &data,
        &record.tail,
    ))
}

/// Removes the files of large shards that were never completed, or were deleted. Returns how many it has removed.
fn drop_unsealed(disk: &dyn Disk, index: &Index, found: &SegmentFiles) -> Result<u64> {
    let mut dropped = 0;
    for id in &found.dedicated {
        let held = index.known_dedicated(*id);
        if !held.map_or_else(|| index.table.holds_dedicated(*id), Ok)? {
            disk.remove(&FileId::Dedicated(*id).path())?;
            dropped += 1;
        }
    }
    Ok(dropped)
}
