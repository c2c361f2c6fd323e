//! The data path of Anvil, without Node: uploads, reads and repair over placement groups of drives.
//!
//! This crate turns bodies into shards on k + m drives, and shards back into bodies. It knows no database and no HTTP. The
//! gateway tells it which placement group to use. src/shared/native.ts says what each operation promises.
//!
//! # Parts
//!
//! | module | what it does |
//! |---|---|
//! | `engine` | [`Engine`], the entry point: handles for uploads and reads, and the queue of CPU work (`jobs`) |
//! | `context` | what the other modules share: memory limit, placement groups, time limits, counters, runtime |
//! | `upload` | cuts a body into stripes, then hashes, encrypts and encodes them |
//! | `write` | writes the shards of one blob to its members, until enough of them are durable |
//! | `read` | reads a range of a blob, and rebuilds what is missing or slow |
//! | `rebuild`, `reencode` | repair of one shard, and moving a blob into another group |
//! | `clients` | lets requests of clients go first while data is rebuilt or re-encoded |
//! | `drives` | opens the drives of this process, and opens them again after some failures |
//! | `wal` | copies the write-ahead log of Postgres to the drives |
//! | `target` | the interface of a drive. `local` implements it here, the crate `plane` for other nodes |
//! | `spans`, `traced` | spans of traced requests, and drives that record their reads and writes as spans |
//! | `layout` | the stored form of a blob |
//!
//! Imports go from `engine` down to `context` and `target`, never back.
//!
//! # Rules
//!
//! - A write succeeds only if k + max(1, m - 1) shards are durable: `members_that_fail_are_left_out_above_the_quorum`.
//! - A failed upload leaves no shards: `an_upload_that_is_given_up_leaves_nothing_at_any_point`.
//! - A read returns verified bytes or an error: `one_loss_too_many_is_an_error_and_never_wrong_bytes`.
//! - One slow or hung drive delays nothing else: `reads_writes_and_upkeep_go_on_while_one_drive_hangs`.
//! - Memory depends on the configured limit, not on the number of clients: `a_thousand_uploads_of_unknown_length_share_a_small_budget`.
//!
//! # When you change it
//!
//! - Stripes take their upload's lock when they are dropped. So never drop one while you hold that lock.
//! - Work that blocks belongs on a thread of its own, because a hung disk never returns.
//! - `layout` and the AEAD units are part of the stored format. Existing blobs must stay readable.

mod checksum;
mod clients;
mod context;
mod damage;
mod drives;
mod engine;
mod error;
mod handles;
pub mod id;
mod inline;
mod jobs;
mod latency;
mod layout;
mod local;
mod memory;
mod read;
mod rebuild;
mod reencode;
mod registry;
mod request;
mod spans;
mod spawn_eager;
pub mod target;
mod traced;
mod upload;
mod wal;
mod write;

pub use anvil_store::buffers;
pub use checksum::Checksum;
pub use context::Limits;
pub use damage::{Damage, DamageListener, DamageReason};
pub use drives::Drives;
pub use engine::{Engine, EngineOptions, EngineStats};
pub use error::{Error, Kind, Result};
pub use inline::open_inline;
pub use jobs::Listener;
pub use local::LocalTarget;
pub use read::{BlobSource, Read, ReadOptions};
pub use registry::{Pg, Registry};
pub use request::RequestId;
pub use spans::{Span, SpanKind, Spans};
pub use upload::{Flow, Upload, UploadOptions, UploadResult};
pub use wal::{PinnedTls, Wal, WalAddress, WalCopy, WalLogin, WalPosition, WalSource, WalStatus};

/// Lists which CPU-specific implementation is used for each algorithm, as `purpose:implementation`.
pub fn features() -> Vec<String> {
    anvil_codec::features()
}
