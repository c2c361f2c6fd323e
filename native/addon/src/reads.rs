//! Reads.

use anvil_engine::{BlobSource as Source, Error, ReadOptions};
use napi::Env;
use napi::bindgen_prelude::{Buffer, Function, PromiseRaw, Uint8ArraySlice, Unknown};
use napi_derive::napi;

use crate::convert::{Bytes, key, request, size};
use crate::engine::engine;
use crate::error::Fallible;
use crate::guard;
use crate::lend::{Lent, lend};

/// Longest range that `readAll` accepts.
const READ_ALL_MAX_BYTES: u64 = 1 << 20;

#[napi(object, object_to_js = false)]
pub struct BlobSource {
    pub bucket_id: f64,
    pub blob_id: String,
    pub pg_id: f64,
    pub size: f64,
    pub stripe_bytes: f64,
    pub encrypted: bool,
    #[napi(ts_type = "Uint8Array")]
    pub data_key: Bytes,
    pub request_id: Option<String>,
}

impl BlobSource {
    pub(crate) fn source(&self) -> Fallible<Source> {
        Ok(Source {
            bucket: size("bucketId", self.bucket_id)?,
            blob: anvil_engine::id::parse("blobId", &self.blob_id)?,
            pg: size("pgId", self.pg_id)?,
            size: size("size", self.size)?,
            stripe_bytes: size("stripeBytes", self.stripe_bytes)? as usize,
            encrypted: self.encrypted,
            data_key: key("dataKey", &self.data_key.0)?,
            request: request(self.request_id.as_deref())?,
        })
    }
}

#[napi(object, object_to_js = false)]
pub struct ReadOpen {
    pub offset: f64,
    pub length: f64,
    pub admitted: Option<bool>,
    pub bucket_id: f64,
    pub blob_id: String,
    pub pg_id: f64,
    pub size: f64,
    pub stripe_bytes: f64,
    pub encrypted: bool,
    #[napi(ts_type = "Uint8Array")]
    pub data_key: Bytes,
    pub request_id: Option<String>,
}

impl ReadOpen {
    fn options(self) -> Fallible<ReadOptions> {
        let (offset, length) = (size("offset", self.offset)?, size("length", self.length)?);
        let source = BlobSource {
            bucket_id: self.bucket_id,
            blob_id: self.blob_id,
            pg_id: self.pg_id,
            size: self.size,
            stripe_bytes: self.stripe_bytes,
            encrypted: self.encrypted,
            data_key: self.data_key,
            request_id: self.request_id,
        };
        Ok(ReadOptions {
            source: source.source()?,
            offset,
            length,
        })
    }
}

#[napi]
pub fn open_read(options: ReadOpen) -> napi::Result<f64> {
    guard::sync(|| {
        let handle = if options.admitted == Some(true) {
            engine()?.open_admitted_read(options.options()?)
        } else {
            engine()?.open_read(options.options()?)
        };
        Ok(handle? as f64)
    })
}

/// Starts to fetch before the first readReady. Returns false if memory is too short for that.
#[napi]
pub fn read_ahead(handle: f64) -> napi::Result<bool> {
    guard::sync(|| Ok(engine()?.read(handle as u64)?.start_ahead()))
}

/// Resolves with the number of verified bytes that wait in native memory, 0 at the end.
#[napi]
pub fn read_ready<'env>(env: &'env Env, handle: f64) -> napi::Result<PromiseRaw<'env, f64>> {
    guard::promise_eager(
        env,
        async move { engine()?.read(handle as u64)?.ready().await },
        |bytes| bytes as f64,
    )
}

/// Copies waiting bytes into target without consuming them. Returns how many.
#[napi]
pub fn read_copy(handle: f64, mut target: Uint8ArraySlice<'_>) -> napi::Result<f64> {
    guard::sync(|| {
        let read = engine()?.read(handle as u64)?;
        // Safety: the array is JavaScript's, and this is its thread: nobody else reads or writes it during the call.
        let target = unsafe { target.as_mut() };
        Ok(read.copy(target) as f64)
    })
}

/// Calls `reader` with the first waiting bytes, without copying or consuming them. The ArrayBuffer is empty once `reader`
/// has returned. Returns false, and calls nothing, if fewer than `least_bytes` lie in one piece.
#[napi]
pub fn read_lend(
    env: &Env,
    handle: f64,
    least_bytes: u32,
    #[napi(ts_arg_type = "(bytes: ArrayBuffer) => void")] reader: Function<Lent, Unknown>,
) -> napi::Result<bool> {
    let piece = guard::sync(|| Ok(engine()?.read(handle as u64)?.first_piece()))?;
    match piece.filter(|piece| piece.len() >= least_bytes.max(1) as usize) {
        Some(piece) => lend(env, piece, |bytes| reader.call(bytes).map(|_| true)),
        None => Ok(false),
    }
}

/// Consumes the next bytes.
#[napi]
pub fn read_consume(handle: f64, bytes: f64) -> napi::Result<()> {
    guard::sync(|| {
        engine()?
            .read(handle as u64)?
            .consume(size("bytes", bytes)? as usize);
        Ok(())
    })
}

/// Frees the waiting bytes. The next readReady reads again what was not consumed.
#[napi]
pub fn read_release(handle: f64) -> napi::Result<()> {
    guard::sync(|| {
        engine()?.read(handle as u64)?.release();
        Ok(())
    })
}

/// Does nothing if the read has ended.
#[napi]
pub fn read_close(handle: f64) -> napi::Result<()> {
    guard::sync(|| {
        engine()?.close_read(handle as u64);
        Ok(())
    })
}

/// Reads a small range with one call.
#[napi]
pub fn read_all<'env>(env: &'env Env, options: ReadOpen) -> napi::Result<PromiseRaw<'env, Buffer>> {
    let options = guard::sync(|| options.options());
    let reading = async move {
        let options = options.map_err(|error| Error::internal(error.reason.clone()))?;
        if options.length > READ_ALL_MAX_BYTES {
            return Err(Error::internal(format!(
                "the range is too long for readAll: {} bytes",
                options.length
            )));
        }
        engine()?.read_all(options).await
    };
    guard::promise(env, reading, Buffer::from)
}

/// Rebuilds the shard of `index` from k others and writes it durably to its member.
#[napi]
pub fn rebuild_shard<'env>(
    env: &'env Env,
    blob: BlobSource,
    index: u32,
    gives_way: Option<bool>,
) -> napi::Result<PromiseRaw<'env, ()>> {
    let source = guard::sync(|| blob.source())?;
    let rebuilding = async move {
        engine()?
            .rebuild_shard(source, index as usize, gives_way == Some(true))
            .await
    };
    guard::promise(env, rebuilding, |()| ())
}

/// The same, but writes to a drive that is about to replace the member. If the member still answers, its shard is copied.
#[napi]
pub fn rebuild_shard_on<'env>(
    env: &'env Env,
    blob: BlobSource,
    index: u32,
    drive_id: String,
    gives_way: Option<bool>,
) -> napi::Result<PromiseRaw<'env, ()>> {
    let source = guard::sync(|| blob.source())?;
    let drive = guard::sync(|| anvil_engine::id::parse("driveId", &drive_id))?;
    guard::promise(
        env,
        async move {
            engine()?
                .rebuild_shard_on(source, index as usize, drive, gives_way == Some(true))
                .await
        },
        |()| (),
    )
}

/// Writes a blob durably into another group, with the code of that group. Returns the members without a durable shard.
#[napi]
pub fn reencode_blob<'env>(
    env: &'env Env,
    blob: BlobSource,
    to_pg_id: f64,
    gives_way: Option<bool>,
) -> napi::Result<PromiseRaw<'env, Vec<u32>>> {
    let source = guard::sync(|| blob.source());
    let reencoding = async move {
        let source = source.map_err(|error| Error::internal(error.reason.clone()))?;
        engine()?
            .reencode_blob(source, size("toPgId", to_pg_id)?, gives_way == Some(true))
            .await
    };
    guard::promise(env, reencoding, |missing| {
        missing.into_iter().map(|index| index as u32).collect()
    })
}
