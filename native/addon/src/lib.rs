//! The Node addon: exports the engine as src/shared/native.ts describes it.
//!
//! This crate only converts values. All logic is in the crates `engine`, `plane` and `consensus`, which are tested without Node.
//! src/workers/native.test.ts tests this crate.
//!
//! | module | what it does |
//! |---|---|
//! | `guard`, `promises` | run the work: errors and panics become exceptions, futures become promises |
//! | `convert`, `lend`, `error`, `listener` | values, borrowed bytes, errors and JavaScript callbacks |
//! | `engine` | the one engine of the process |
//! | `uws` | corrects faults of uWebSockets.js |
//! | all others | the exported functions, by subject |
//!
//! When you change an export, change src/shared/native.ts as well. `src/workers/native-contract.ts` compares the types.
#![allow(
    clippy::needless_pass_by_value,
    reason = "napi hands arguments over by value"
)]
#![cfg_attr(test, allow(dead_code, reason = "a test build exports nothing"))]

mod consensus;
mod convert;
mod direct;
mod drives;
mod engine;
mod error;
mod guard;
mod inline;
mod jobs;
mod lend;
mod listener;
mod log;
mod placement;
mod plane;
mod process;
mod promises;
mod reads;
mod sockets;
mod spans;
mod uploads;
mod uws;
mod wal;
