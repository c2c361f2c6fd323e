//! Measures the kernels on this processor, once for each process. That takes a few milliseconds.
//!
//! A wide kernel takes the same time however many of its lanes are in use. The number of streams from which it pays differs
//! between processors. A wrong measurement costs speed, and never changes a digest.

use std::hint::black_box;
use std::sync::LazyLock;
use std::time::Instant;

use super::lanes::{Job, Kernel, LaneKernel};
use super::md5::Md5;
use super::pairs::{self, PairKernel};
use super::sha256::Sha256;
use super::stream::{BLOCK_BYTES, Block, BlockHash};

const SAMPLE_BLOCKS: usize = 32;
/// The fastest round counts. The kernels take turns, so that an interruption or a cold vector unit spoils only some rounds.
const ROUNDS: usize = 12;

pub(super) struct Kernels {
    pub(super) md5: Vec<LaneKernel<4>>,
    pub(super) sha256: Vec<LaneKernel<8>>,
    pub(super) pairs: Vec<PairKernel>,
}

/// The kernels that this processor can run, with their costs.
pub(super) static KERNELS: LazyLock<Kernels> = LazyLock::new(|| {
    let mut kernels = Kernels {
        md5: Md5::lane_kernels(),
        sha256: Sha256::lane_kernels(),
        pairs: pairs::kernels(),
    };
    for _ in 0..ROUNDS {
        measure(&mut kernels.md5, |run, md5, _| run(md5, SAMPLE_BLOCKS));
        measure(&mut kernels.sha256, |run, _, sha256| {
            run(sha256, SAMPLE_BLOCKS)
        });
        measure(&mut kernels.pairs, |run, md5, sha256| {
            run(md5, sha256, SAMPLE_BLOCKS)
        });
    }
    kernels
});

fn measure<Run: Copy>(
    kernels: &mut [Kernel<Run>],
    call: impl Fn(Run, &mut [Job<'_, 4>], &mut [Job<'_, 8>]),
) {
    for kernel in kernels {
        let (mut md5, mut sha256) = (vec![[0; 4]; kernel.lanes], vec![[0; 8]; kernel.lanes]);
        let (mut md5, mut sha256) = (sample_jobs(&mut md5), sample_jobs(&mut sha256));
        let started = Instant::now();
        call(kernel.run, black_box(&mut md5), black_box(&mut sha256));
        kernel.cost = kernel.cost.min(started.elapsed().as_secs_f32());
    }
}

fn sample_jobs<const W: usize>(states: &mut [[u32; W]]) -> Vec<Job<'_, W>> {
    static SAMPLE: [Block; SAMPLE_BLOCKS] = [[0; BLOCK_BYTES]; SAMPLE_BLOCKS];
    let blocks = &SAMPLE;
    states
        .iter_mut()
        .map(|state| Job { state, blocks })
        .collect()
}
