//! Drives: open, statistics, marks, listing, deletion, scrubbing and compaction.

use std::path::PathBuf;

use anvil_engine::Error;
use anvil_engine::id::{hex, parse};
use anvil_store::{DriveState, OpenOptions, Probe, StoreError};
use data_encoding::HEXLOWER;
use napi::Env;
use napi::bindgen_prelude::{Either, Null, PromiseRaw};
use napi_derive::napi;

use crate::convert::{ShardName, size};
use crate::engine::engine;
use crate::error::Fallible;
use crate::guard;

#[napi(object)]
pub struct DriveOpen {
    pub path: String,
    pub deployment_id: String,
    pub drive_id: Either<String, Null>,
    pub reserve_bytes: f64,
    pub open_files: Option<u32>,
    pub index_cache_bytes: Option<u32>,
}

#[napi(object)]
pub struct DriveInfo {
    pub drive_id: String,
    pub path: String,
    pub format_version: u32,
    pub io: String,
    pub recovered_records: f64,
    pub recovery_ms: f64,
}

/// One type for all states. Fields that a state does not have are missing.
#[napi(object)]
pub struct DriveProbe {
    pub state: String,
    pub found: Option<String>,
    pub drive_id: Option<String>,
    pub deployment_id: Option<String>,
    pub format_version: Option<u32>,
}

#[napi(object)]
pub struct DriveStats {
    pub drive_id: String,
    pub path: String,
    #[napi(ts_type = "'online' | 'full' | 'hung' | 'failed' | 'gone'")]
    pub state: String,
    pub reason: String,
    pub total_bytes: f64,
    pub free_bytes: f64,
    pub live_bytes: f64,
    pub dead_bytes: f64,
    pub ahead_bytes: f64,
    pub index_bytes: f64,
    pub shards: f64,
    pub writes: f64,
    pub written_bytes: f64,
    pub reads: f64,
    pub read_bytes: f64,
    pub fsyncs: f64,
    pub fsync_p50_ms: f64,
    pub fsync_p99_ms: f64,
    pub busy_ms: f64,
    pub accesses: f64,
    pub io_errors: f64,
    pub crc_errors: f64,
    pub queue_depth: f64,
}

#[napi(object)]
pub struct ShardRecord {
    pub bucket_id: f64,
    pub blob_id: String,
    pub pg_id: f64,
    pub index: u32,
    pub bytes: f64,
    pub written_ms: f64,
    pub sealed: bool,
}

#[napi(object)]
pub struct ShardPage {
    pub shards: Vec<ShardRecord>,
    pub cursor: Either<String, Null>,
}

#[napi(object)]
pub struct ScrubStep {
    pub bytes: f64,
    pub shards: f64,
    pub damaged: Vec<ShardName>,
    pub cursor: Either<String, Null>,
}

#[napi(object)]
pub struct CompactStep {
    pub moved_bytes: f64,
    pub freed_bytes: f64,
    pub more: bool,
}

/// Says what lies at a path. Does not lock or change it.
#[napi(ts_return_type = "Promise<import('../../src/shared/native.ts').DriveProbe>")]
pub fn probe_drive<'env>(
    env: &'env Env,
    path: String,
) -> napi::Result<PromiseRaw<'env, DriveProbe>> {
    guard::promise(
        env,
        async move { engine()?.drives.probe(PathBuf::from(path)).await },
        |probe| {
            let state = |state: &str| DriveProbe {
                state: state.to_owned(),
                found: None,
                drive_id: None,
                deployment_id: None,
                format_version: None,
            };
            match probe {
                Probe::Missing => state("missing"),
                Probe::Empty => state("empty"),
                Probe::Foreign { found } => DriveProbe {
                    found: Some(found),
                    ..state("foreign")
                },
                Probe::Drive {
                    drive,
                    deployment,
                    format_version,
                } => DriveProbe {
                    drive_id: Some(hex(&drive)),
                    deployment_id: Some(hex(&deployment)),
                    format_version: Some(format_version),
                    ..state("drive")
                },
            }
        },
    )
}

#[napi]
pub fn create_drive<'env>(
    env: &'env Env,
    path: String,
    deployment_id: String,
    drive_id: String,
) -> napi::Result<PromiseRaw<'env, ()>> {
    let creating = async move {
        let (deployment, drive) = (
            parse("deploymentId", &deployment_id)?,
            parse("driveId", &drive_id)?,
        );
        engine()?
            .drives
            .create(PathBuf::from(path), deployment, drive)
            .await
    };
    guard::promise(env, creating, |()| ())
}

#[napi]
pub fn open_drive<'env>(
    env: &'env Env,
    options: DriveOpen,
) -> napi::Result<PromiseRaw<'env, DriveInfo>> {
    let path = options.path.clone();
    let options = open_options(&options);
    let opening = async move { engine()?.drives.open(options?).await };
    guard::promise(env, opening, |report| DriveInfo {
        drive_id: hex(&report.drive),
        path,
        format_version: report.format_version,
        io: report.io.to_owned(),
        recovered_records: report.recovered_records as f64,
        recovery_ms: report.recovery_ms as f64,
    })
}

fn open_options(options: &DriveOpen) -> Fallible<OpenOptions> {
    let mut open = OpenOptions::new(
        &options.path,
        parse("deploymentId", &options.deployment_id)?,
    );
    open.drive = match &options.drive_id {
        Either::A(id) => Some(parse("driveId", id)?),
        Either::B(Null) => None,
    };
    open.reserve_bytes = size("reserveBytes", options.reserve_bytes)?;
    if let Some(files) = options.open_files {
        open.open_files = files as usize;
    }
    if let Some(bytes) = options.index_cache_bytes {
        open.index_cache_bytes = bytes as usize;
    }
    Ok(open)
}

#[napi]
pub fn close_drive<'env>(env: &'env Env, drive_id: String) -> napi::Result<PromiseRaw<'env, ()>> {
    let closing = async move {
        engine()?.drives.close(parse("driveId", &drive_id)?).await;
        Ok(())
    };
    guard::promise(env, closing, |()| ())
}

#[napi]
pub fn drive_stats() -> napi::Result<Vec<DriveStats>> {
    guard::sync(|| {
        let drives = engine()?.drives.stats();
        Ok(drives
            .into_iter()
            .map(|(path, stats)| DriveStats {
                drive_id: hex(&stats.drive),
                path: path.to_string_lossy().into_owned(),
                state: match stats.state {
                    DriveState::Online => "online",
                    DriveState::Full => "full",
                    DriveState::Hung => "hung",
                    DriveState::Failed => "failed",
                    DriveState::Gone => "gone",
                }
                .to_owned(),
                reason: stats.reason,
                total_bytes: stats.total_bytes as f64,
                free_bytes: stats.free_bytes as f64,
                live_bytes: stats.live_bytes as f64,
                dead_bytes: stats.dead_bytes as f64,
                ahead_bytes: stats.ahead_bytes as f64,
                index_bytes: stats.index_bytes as f64,
                shards: stats.shards as f64,
                writes: stats.writes as f64,
                written_bytes: stats.written_bytes as f64,
                reads: stats.reads as f64,
                read_bytes: stats.read_bytes as f64,
                fsyncs: stats.fsyncs as f64,
                fsync_p50_ms: stats.fsync_p50_ms,
                fsync_p99_ms: stats.fsync_p99_ms,
                busy_ms: stats.busy.as_secs_f64() * 1e3,
                accesses: stats.accesses as f64,
                io_errors: stats.io_errors as f64,
                crc_errors: stats.crc_errors as f64,
                queue_depth: stats.queue_depth as f64,
            })
            .collect())
    })
}

/// A small value that is stored on the drive. Null if it was never set.
#[napi(ts_return_type = "string | null")]
pub fn drive_mark(drive_id: String, name: String) -> napi::Result<Either<String, Null>> {
    guard::sync(|| {
        let drive = engine()?.drives.store(&parse("driveId", &drive_id)?)?;
        Ok(drive.mark(&name).map_or(Either::B(Null), Either::A))
    })
}

#[napi]
pub fn set_drive_mark<'env>(
    env: &'env Env,
    drive_id: String,
    name: String,
    value: String,
) -> napi::Result<PromiseRaw<'env, ()>> {
    let setting = async move {
        let drive = engine()?.drives.store(&parse("driveId", &drive_id)?)?;
        let setting = drive.set_mark(&name, &value);
        Ok(setting.await?)
    };
    guard::promise(env, setting, |()| ())
}

/// Lists shards in key order: those sealed before `beforeMs`, and unsealed ones that were started before it.
#[napi(ts_args_type = "driveId: string, cursor: string | null, limit: number, beforeMs: number")]
pub fn list_shards<'env>(
    env: &'env Env,
    drive_id: String,
    cursor: Either<String, Null>,
    limit: u32,
    before_ms: f64,
) -> napi::Result<PromiseRaw<'env, ShardPage>> {
    let listing = async move {
        let drive = engine()?.drives.store(&parse("driveId", &drive_id)?)?;
        let cursor = cursor_bytes(cursor)?;
        let before = size("beforeMs", before_ms.trunc())?;
        Ok(drive.list(cursor, limit as usize, before).await?)
    };
    guard::promise(env, listing, |(shards, cursor)| ShardPage {
        shards: shards
            .into_iter()
            .map(|record| {
                let name = ShardName::from(record.key);
                ShardRecord {
                    bucket_id: name.bucket_id,
                    blob_id: name.blob_id,
                    pg_id: name.pg_id,
                    index: name.index,
                    bytes: record.bytes as f64,
                    written_ms: record.written_ms as f64,
                    sealed: record.sealed,
                }
            })
            .collect(),
        cursor: cursor_text(cursor),
    })
}

/// Durably removes shards. A shard that does not exist is no error.
#[napi]
pub fn delete_shards<'env>(
    env: &'env Env,
    drive_id: String,
    shards: Vec<ShardName>,
    generations: Vec<f64>,
) -> napi::Result<PromiseRaw<'env, ()>> {
    let deleting = async move {
        if shards.len() != generations.len() {
            return Err(Error::internal(
                "the number of generations differs from the number of shards",
            ));
        }
        let named = shards.iter().zip(generations);
        let keys =
            named.map(|(shard, generation)| Ok((shard.key()?, size("generation", generation)?)));
        let keys = keys.collect::<Fallible<Vec<_>>>()?;
        engine()?
            .drives
            .delete_shards(&parse("driveId", &drive_id)?, keys)
            .await
    };
    guard::promise(env, deleting, |()| ())
}

/// For each shard, whether the drive has all of it, sealed and with its file. Reads no data.
#[napi]
pub fn has_shards<'env>(
    env: &'env Env,
    drive_id: String,
    shards: Vec<ShardName>,
) -> napi::Result<PromiseRaw<'env, Vec<bool>>> {
    let asking = async move {
        let drive = parse("driveId", &drive_id)?;
        let keys = shards.iter().map(ShardName::key);
        let keys = keys.collect::<Fallible<Vec<_>>>()?;
        engine()?.drives.has_shards(&drive, keys).await
    };
    guard::promise(env, asking, |held| held)
}

#[napi(ts_args_type = "driveId: string, cursor: string | null, maxBytes: number")]
pub fn scrub<'env>(
    env: &'env Env,
    drive_id: String,
    cursor: Either<String, Null>,
    max_bytes: f64,
) -> napi::Result<PromiseRaw<'env, ScrubStep>> {
    let scrubbing = async move {
        let drive = parse("driveId", &drive_id)?;
        engine()?
            .drives
            .scrub(drive, cursor_bytes(cursor)?, size("maxBytes", max_bytes)?)
            .await
    };
    guard::promise(env, scrubbing, |step| ScrubStep {
        bytes: step.bytes as f64,
        shards: step.shards as f64,
        damaged: step
            .damaged
            .into_iter()
            .map(|(key, _)| key.into())
            .collect(),
        cursor: cursor_text(step.cursor),
    })
}

#[napi]
pub fn compact<'env>(
    env: &'env Env,
    drive_id: String,
    max_bytes: f64,
) -> napi::Result<PromiseRaw<'env, CompactStep>> {
    let compacting = async move {
        let drive = engine()?.drives.store(&parse("driveId", &drive_id)?)?;
        let step = drive.compact(size("maxBytes", max_bytes)?).await;
        step.map_err(|error: StoreError| error.into())
    };
    guard::promise(env, compacting, |step| CompactStep {
        moved_bytes: step.moved_bytes as f64,
        freed_bytes: step.freed_bytes as f64,
        more: step.more,
    })
}

/// Cursors are hex in JavaScript.
fn cursor_text(cursor: Option<Vec<u8>>) -> Either<String, Null> {
    cursor.map_or(Either::B(Null), |bytes| Either::A(hex(&bytes)))
}

fn cursor_bytes(cursor: Either<String, Null>) -> Fallible<Option<Vec<u8>>> {
    let Either::A(text) = cursor else {
        return Ok(None);
    };
    let bytes = HEXLOWER.decode(text.as_bytes());
    bytes
        .map(Some)
        .map_err(|error| Error::internal(format!("invalid cursor: {error}")))
}
