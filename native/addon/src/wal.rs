//! Copies the write-ahead log (WAL) of Postgres to the drives: see src/shared/native/wal.ts.

use std::path::PathBuf;

use anvil_engine::id::{hex, parse};
use anvil_engine::{Error, PinnedTls, WalAddress, WalLogin, WalPosition, WalSource};
use napi::Env;
use napi::bindgen_prelude::{Buffer, PromiseRaw};
use napi_derive::napi;

use crate::convert::{Bytes, size};
use crate::engine::engine;
use crate::error::Fallible;
use crate::guard;

#[napi(object)]
pub struct WalPlace {
    pub timeline: u32,
    pub position: f64,
}

#[napi(object)]
pub struct LogPlace {
    pub log: u32,
    pub timeline: u32,
    pub position: f64,
}

#[napi(object)]
pub struct WalServer {
    pub system_id: String,
    pub timeline: u32,
}

#[napi(object, object_to_js = false)]
pub struct WalTls {
    pub certificate: Bytes,
    pub public_key: Bytes,
    pub channel_binding: Option<Bytes>,
}

#[napi(object, object_to_js = false)]
pub struct WalStart {
    pub log: u32,
    pub host: String,
    pub port: u32,
    pub tls: Option<WalTls>,
    pub user: String,
    pub password: String,
    pub slot: String,
    pub expected: Option<WalServer>,
    pub backup: Option<WalPlace>,
    pub continues_timeline: Option<u32>,
}

#[napi(object)]
pub struct WalCopy {
    pub drive_id: String,
    pub since: f64,
}

#[napi(object)]
pub struct WalStatus {
    pub error: String,
    pub timeline: u32,
    pub position: f64,
    pub copies: Vec<WalCopy>,
    pub whole_since: f64,
}

/// Sets the drives that may hold a log, best first, and the wanted number of copies.
#[napi]
pub fn set_wal_drives(
    log: u32,
    candidates: Vec<String>,
    wanted: u32,
    confirms_unstored: bool,
) -> napi::Result<()> {
    guard::sync(|| {
        let ids = candidates.iter().map(|id| parse("driveId", id));
        let ids = ids.collect::<Result<_, _>>()?;
        let receiver = engine()?.wal.receiver(log);
        receiver.set_drives(ids, wanted as usize, confirms_unstored);
        Ok(())
    })
}

#[napi]
pub fn start_wal(options: WalStart) -> napi::Result<()> {
    guard::sync(|| {
        let receiver = engine()?.wal.receiver(options.log);
        receiver.start(source(options)?);
        Ok(())
    })
}

fn source(options: WalStart) -> Fallible<WalSource> {
    let port = u16::try_from(options.port).map_err(|_| Error::internal("port is not a port"))?;
    let address = if options.host.starts_with('/') {
        WalAddress::Socket(PathBuf::from(options.host).join(format!(".s.PGSQL.{port}")))
    } else {
        let tls = options.tls.map(|tls| PinnedTls {
            certificate: tls.certificate.0,
            public_key: tls.public_key.0,
            binding: tls.channel_binding.map(|hash| hash.0),
        });
        let host = options.host;
        WalAddress::Tcp { host, port, tls }
    };
    let backup = match options.backup {
        Some(place) => Some((place.timeline, size("position", place.position)?)),
        None => None,
    };
    Ok(WalSource {
        login: WalLogin {
            address,
            user: options.user,
            password: options.password,
        },
        slot: options.slot,
        expected: options.expected.map(|one| (one.system_id, one.timeline)),
        backup,
        continues_timeline: options.continues_timeline,
    })
}

#[napi]
pub fn stop_wal(env: &Env, log: u32) -> napi::Result<PromiseRaw<'_, ()>> {
    let stopping = async move {
        engine()?.wal.receiver(log).stop().await;
        Ok(())
    };
    guard::promise(env, stopping, |()| ())
}

#[napi]
pub fn wal_status(log: u32) -> napi::Result<WalStatus> {
    guard::sync(|| {
        let status = engine()?.wal.receiver(log).status();
        let copies = status.copies.iter().map(|copy| WalCopy {
            drive_id: hex(&copy.drive),
            since: copy.since as f64,
        });
        Ok(WalStatus {
            copies: copies.collect(),
            error: status.error,
            timeline: status.timeline,
            position: status.position as f64,
            whole_since: status.whole_since as f64,
        })
    })
}

fn position(place: &LogPlace) -> Fallible<WalPosition> {
    Ok(WalPosition {
        log: place.log,
        timeline: place.timeline,
        position: size("position", place.position)?,
    })
}

/// Removes all WAL from the drives, except that from one of these places on.
#[napi]
pub fn trim_wal(env: &Env, kept: Vec<LogPlace>) -> napi::Result<PromiseRaw<'_, ()>> {
    let trimming = async move {
        let kept = kept.iter().map(position).collect::<Fallible<Vec<_>>>()?;
        engine()?.wal.stored.trim(&kept).await;
        Ok(())
    };
    guard::promise(env, trimming, |()| ())
}

/// Resolves with the end of each timeline of each log on the drives, or of one log behind `from`.
#[napi]
pub fn list_wal(env: &Env, from: Option<LogPlace>) -> napi::Result<PromiseRaw<'_, Vec<LogPlace>>> {
    let listing = async move {
        let from = from.as_ref().map(position).transpose()?;
        engine()?.wal.stored.list(from).await
    };
    let place = |end: WalPosition| LogPlace {
        log: end.log,
        timeline: end.timeline,
        position: end.position as f64,
    };
    guard::promise(env, listing, move |ends| {
        ends.into_iter().map(place).collect()
    })
}

/// Reads some megabytes of a log, up to the first gap.
#[napi]
pub fn read_wal(env: &Env, from: LogPlace) -> napi::Result<PromiseRaw<'_, Buffer>> {
    let reading = async move { Ok(engine()?.wal.stored.read(position(&from)?).await) };
    guard::promise(env, reading, Buffer::from)
}
