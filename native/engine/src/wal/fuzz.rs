//! Messages of Postgres, and WAL records on a drive, with bytes that nobody should have written.

use anvil_fuzz::Fuzz;
use anvil_store::ShardKey;
use bytes::BytesMut;

use super::records::{StoredWal, WalPosition, key, last_run, position_of};
use super::wire::{columns, first_message, streamed};

fn message(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    let length = (body.len() as u32 + 4).to_be_bytes();
    [&[kind][..], &length, &body].concat()
}

/// Everything that the messages say, when `bytes` arrive in pieces of this size.
fn read(bytes: &[u8], piece_bytes: usize) -> Vec<String> {
    let (mut received, mut read) = (BytesMut::new(), Vec::new());
    for piece in bytes.chunks(piece_bytes) {
        received.extend_from_slice(piece);
        loop {
            match first_message(&mut received) {
                Ok(Some(message)) if message.kind == b'D' => {
                    read.push(format!("{:?}", columns(message.body)));
                }
                Ok(Some(message)) => read.push(format!("{:?}", streamed(message))),
                Ok(None) => break,
                Err(error) => {
                    read.push(error.to_string());
                    return read;
                }
            }
        }
    }
    read
}

/// The first byte of an input is the size of the pieces in which the rest arrives.
#[test]
fn postgres_messages() {
    let column = |text: &[u8]| [&(text.len() as u32).to_be_bytes(), text].concat();
    let row = [&column(b"0/1000000")[..], &column(b"1"), &[0xff; 4]].concat();
    let messages = [
        message(b'R', &[&[0; 4]]),
        message(b'D', &[&[0, 3], &row]),
        message(b'E', &[b"SERROR\0Mno such slot\0\0"]),
        message(b'd', &[b"w", &[0; 7], &[9], &[0; 16], b"some WAL"]),
        message(b'd', &[b"k", &[0; 16], &[1]]),
    ];
    let all = messages.concat();
    let seeds = messages.into_iter().chain([all]);
    Fuzz {
        target: "postgres-messages",
        seeds: seeds.map(|seed| [&[3], &seed[..]].concat()).collect(),
        memory_bytes: (10_000, 200),
    }
    .run(|input| {
        if let Some((&piece_bytes, bytes)) = input.split_first() {
            let whole = read(bytes, bytes.len().max(1));
            assert_eq!(read(bytes, 1 + usize::from(piece_bytes)), whole);
        }
    });
}

/// An input is a list of records: the blob id of each, and its length.
#[test]
fn wal_records() {
    const RECORD_BYTES: usize = 24;
    let record = |position: u64, bytes: u64| {
        let at = WalPosition { position, ..START };
        [&key(at).blob[..], &bytes.to_be_bytes()].concat()
    };
    let seeds = [
        [record(0, 10), record(10, 10), record(15, 20)].concat(),
        [record(0, 10), record(11, 10)].concat(),
    ];
    Fuzz {
        target: "wal-records",
        seeds: seeds.into(),
        memory_bytes: (10_000, 20),
    }
    .run(|input| {
        let mut held = Vec::new();
        for record in input.chunks_exact(RECORD_BYTES) {
            let (blob, bytes) = record.split_at(16);
            let stored = ShardKey {
                blob: blob.try_into().expect("16 bytes"),
                ..key(START)
            };
            if let Some(at) = position_of(&stored) {
                assert_eq!(key(at), stored);
                let bytes = u64::from_be_bytes(bytes.try_into().expect("eight bytes"));
                held.push(StoredWal { at, bytes });
            }
        }
        held.sort_by_key(|record| record.at);
        let end = last_run(&held, START.log, START.timeline).map_or(0, |(_, last)| last.end());
        let mut records = held.iter().filter(|record| record.at.is_beside(START));
        assert!(records.all(|record| record.end() <= end), "it goes on");
    });
}

const START: WalPosition = WalPosition {
    log: 0,
    timeline: 1,
    position: 0,
};
