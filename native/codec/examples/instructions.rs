//! Runs one kernel a number of times, so that QEMU can count its instructions: `npm run test:codec-arm64 -- --count`.
//!
//! Without arguments, it prints the bytes of data per round and then the cases. With `CASE ROUNDS`, it runs that case. The
//! difference between two numbers of rounds leaves out the start of the process.

use std::hint::black_box;

use anvil_codec::hash::{self, Algorithm, Hasher};
use anvil_codec::rs;

/// Data per round. It divides into whole MD5 blocks for 1, 2, 3, 8, 16 and 32 lanes.
const ROUND_BYTES: usize = 96 * 1024;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [case, rounds] = &arguments[..] else {
        println!("{ROUND_BYTES} {}", cases().join(" "));
        return;
    };
    let rounds = rounds.parse().expect("ROUNDS is a number");
    let data = black_box(vec![0; ROUND_BYTES]);
    match case.split_once(':') {
        Some(("reed-solomon", kernel)) => encode(kernel, &data, rounds),
        Some(("md5", kernel)) => md5(kernel, &data, rounds),
        _ => panic!("no such case: {case}"),
    }
}

fn cases() -> Vec<String> {
    let codes = rs::Kernel::available().map(|kernel| format!("reed-solomon:{}", kernel.name()));
    let hashes = md5_kernels().map(|(name, _)| format!("md5:{name}"));
    codes.chain(hashes).collect()
}

/// Names and numbers of lanes.
fn md5_kernels() -> impl Iterator<Item = (&'static str, usize)> {
    hash::lane_kernels()
        .into_iter()
        .filter(|(algorithm, ..)| *algorithm == Algorithm::Md5)
        .map(|(_, name, lanes)| (name, lanes))
}

/// Encodes `data` as one stripe of 4+2.
fn encode(name: &str, data: &[u8], rounds: usize) {
    let kernel = rs::Kernel::available().find(|kernel| kernel.name() == name);
    let code = rs::Code::with_kernel(4, 2, kernel.expect("a kernel of this CPU"));
    let sources: Vec<&[u8]> = data.chunks(data.len() / 4).collect();
    let mut parity = vec![0; data.len() / 2];
    let mut parity: Vec<&mut [u8]> = parity.chunks_mut(data.len() / 4).collect();
    for _ in 0..rounds {
        code.encode(&sources, black_box(&mut parity));
    }
}

/// Hashes `data` as one stream per lane.
fn md5(name: &str, data: &[u8], rounds: usize) {
    let kernel = md5_kernels().find(|(kernel, _)| *kernel == name);
    let (_, lanes) = kernel.expect("a kernel of this CPU");
    let mut hashers = vec![Hasher::new(Algorithm::Md5); lanes];
    let mut work: Vec<_> = hashers
        .iter_mut()
        .zip(data.chunks(data.len() / lanes))
        .collect();
    for _ in 0..rounds {
        hash::update_many_with(name, black_box(&mut work));
    }
}
