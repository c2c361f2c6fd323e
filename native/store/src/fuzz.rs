//! Changes the files of a small drive before it is opened. Each read must then return what was written, or an error.

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::sync::Arc;

use anvil_fuzz::Fuzz;
use bytes::Bytes;

use crate::buffers::Buffers;
use crate::core::{Core, CoreOptions, Op, SEGMENTS_DIR};
use crate::disk::Disk;
use crate::disk::sim::SimDisk;
use crate::format::checksum::header_checksum;
use crate::format::identity::Identity;
use crate::format::record::{HEADER_BYTES, Header, decode_mark};
use crate::format::segment::SegmentHeader;
use crate::index::INDEX_FILE;
use crate::limits::{MIN_SEGMENT_BYTES, RECORD_ALIGN_BYTES};
use crate::support::{DEPLOYMENT, DRIVE, key};
use crate::types::Block;

/// Length of one change: file (1 byte), offset (3) and new bytes (8).
const CHANGE_BYTES: usize = 12;
/// Bit in a change's first byte: the changed record gets a valid checksum.
const REPAIRED: u8 = 0x80;

type Files = BTreeMap<String, Vec<u8>>;

fn open(disk: &SimDisk) -> Option<Core> {
    let options = CoreOptions {
        open_files: usize::MAX,
        reserve_bytes: 0,
        segment_bytes: MIN_SEGMENT_BYTES,
        first_segment_bytes: MIN_SEGMENT_BYTES,
        index_cache_bytes: crate::limits::INDEX_CACHE_BYTES,
        direct_bytes: 4096,
        buffers: Buffers::new(1 << 20),
    };
    let opened = Core::open(
        Arc::new(disk.clone()),
        Identity::new(DEPLOYMENT, DRIVE),
        options,
    );
    opened.ok().map(|(core, _)| core)
}

fn content(number: u8) -> Vec<u8> {
    vec![number; 40 + usize::from(number) * 3000]
}

/// Records of every kind, some of them not yet in the index.
fn written() -> Files {
    let disk = SimDisk::new(1);
    let core = open(&disk).expect("opens");
    let put = |number: u8| Op::Put {
        key: key(number.into()),
        generation: 1,
        block: Block::new(Bytes::from(content(number))),
    };
    let commit = |ops: &[Op]| {
        core.commit(ops)
            .into_iter()
            .for_each(|done| done.expect("written"))
    };
    let mark = |value: &str| Op::Mark {
        name: "name".into(),
        value: value.into(),
    };
    commit(&[put(0), put(1), put(2), mark("value")]);
    let stream = core
        .begin_stream(key(3), 1, Some(1), 12_000)
        .expect("begun");
    core.append(&stream, 0, &Block::new(Bytes::from(content(3))))
        .expect("written");
    let stream = core
        .sync_stream(&stream, 1, content(3).len() as u64)
        .expect("durable");
    commit(&[Op::Seal {
        generation: 1,
        stream,
    }]);
    core.checkpoint().expect("done");
    commit(&[
        put(4),
        Op::Delete {
            keys: vec![(key(0), 1)],
        },
    ]);
    commit(&[
        Op::Generation {
            pg: 3,
            generation: 1,
        },
        mark("value"),
    ]);
    drop(core);
    let segments = disk.list(SEGMENTS_DIR).expect("there").into_iter();
    let names = segments
        .map(|name| format!("{SEGMENTS_DIR}/{name}"))
        .chain([INDEX_FILE.into()]);
    names
        .map(|name| {
            let file = disk.open(&name).expect("there");
            let mut bytes = vec![0; file.len().expect("a length") as usize];
            file.read_at(&mut bytes, 0).expect("read");
            (name, bytes)
        })
        .collect()
}

/// Gives the record at `at` a checksum that matches its bytes.
fn repair(file: &mut [u8], at: usize) {
    let Some(segment) = SegmentHeader::decode(&DRIVE, file) else {
        return;
    };
    let align = RECORD_ALIGN_BYTES as usize;
    for start in (0..=at / align).rev().map(|unit| unit * align).take(8) {
        let Some(tail) = file.get(start..).and_then(Header::peek) else {
            continue;
        };
        if let Some(record) = file.get_mut(start..start + HEADER_BYTES + tail) {
            let (fixed, tail) = record.split_at(HEADER_BYTES);
            let checksum = header_checksum(
                &segment.place,
                start as u64,
                &[&fixed[..HEADER_BYTES - 8], tail],
            );
            record[HEADER_BYTES - 8..HEADER_BYTES].copy_from_slice(&checksum.to_le_bytes());
        }
        return;
    }
}

fn use_it(core: &Core, honest: bool) {
    for number in 0..5 {
        let wanted = content(number);
        if let Ok(read) = core.read(&key(number.into()), 1, 0, 0, wanted.len() as u32) {
            assert!(!honest || read == wanted, "shard {number} has other bytes");
        }
        let _ = core.has(&key(number.into()));
    }
    let mark = core.mark("name");
    assert!(!honest || mark.is_none_or(|value| value == "value"));
    let _ = core.list(None, 100, u64::MAX);
    let _ = core.scrub(None, u64::MAX);
    let _ = core.compact(1 << 20, &|moves| core.commit(&moves));
    let _ = core.close();
}

#[test]
fn drive_files() {
    let files = written();
    let names: Vec<&String> = files.keys().collect();
    let change = |file: usize, at: usize| {
        let bytes = &files[names[file]][at..at + CHANGE_BYTES - 4];
        [
            &[file as u8 | REPAIRED][..],
            &(at as u32).to_le_bytes()[..3],
            bytes,
        ]
        .concat()
    };
    // Each field of each record, as it is.
    let mut seeds = vec![vec![]];
    for (number, name) in names
        .iter()
        .enumerate()
        .filter(|(_, name)| **name != INDEX_FILE)
    {
        let starts = (0..files[*name].len()).step_by(RECORD_ALIGN_BYTES as usize);
        for start in starts.filter(|&start| Header::peek(&files[*name][start..]).is_some()) {
            seeds.extend(
                (0..HEADER_BYTES)
                    .step_by(8)
                    .map(|field| change(number, start + field)),
            );
        }
    }
    Fuzz {
        target: "drive-files",
        seeds,
        memory_bytes: (16 << 20, 0),
    }
    .run(|input| {
        let mut changed = files.clone();
        let mut honest = true;
        for change in input.chunks_exact(CHANGE_BYTES).take(16) {
            let name = names[usize::from(change[0] & !REPAIRED) % names.len()];
            let file = changed.get_mut(name).expect("there");
            let at = u32::from_le_bytes([change[1], change[2], change[3], 0]) as usize % file.len();
            for (byte, new) in file[at..].iter_mut().zip(&change[4..]) {
                *byte = *new;
            }
            if change[0] & REPAIRED != 0 {
                honest = false;
                repair(file, at);
            }
        }
        let disk = SimDisk::new(1);
        for (name, bytes) in &changed {
            let file = disk.create(name).expect("made");
            file.write_at(&[IoSlice::new(bytes)], 0).expect("written");
        }
        if let Some(core) = open(&disk) {
            use_it(&core, honest);
        }
    });
}

#[test]
fn drive_identity() {
    let text = Identity::new(DEPLOYMENT, DRIVE).to_json();
    Fuzz {
        target: "drive-identity",
        seeds: vec![text.into_bytes()],
        memory_bytes: (10_000, 100),
    }
    .run(|input| {
        if let Some(identity) = Identity::from_json(input) {
            assert_eq!(
                Identity::from_json(identity.to_json().as_bytes()),
                Some(identity)
            );
        }
        let _ = decode_mark(input);
    });
}
