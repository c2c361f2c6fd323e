//! The scheduler for hash lanes: hashes many streams side by side in vector registers.

use std::array;
use std::cmp::Reverse;

use super::stream::{BLOCK_BYTES, Block, BlockHash};

/// Blocks that a stream may hash before another one gets its lane.
pub(super) const TURN_BLOCKS: usize = 128;
/// Blocks per lane that are copied at a time. For 32 lanes they take a third of a first-level cache.
const STAGED_BLOCKS: usize = 8;
/// A first-level cache has at least 8 ways, so that many streams do not push each other out of it.
const UNSTAGED_LANES: usize = 8;

/// Whole blocks of a stream that must be hashed.
pub(super) struct Job<'a, const W: usize> {
    pub(super) state: &'a mut [u32; W],
    pub(super) blocks: &'a [Block],
}

impl<'a, const W: usize> Job<'a, W> {
    /// Removes the next `count` blocks from the job, for a caller that hashes them.
    #[inline]
    pub(super) fn take(&mut self, count: usize) -> &'a [Block] {
        let (taken, rest) = self.blocks.split_at(count);
        self.blocks = rest;
        taken
    }
}

/// Code that advances one or more streams.
#[derive(Clone, Copy)]
pub(super) struct Kernel<Run> {
    pub(super) name: &'static str,
    /// Number of streams that it processes.
    pub(super) lanes: usize,
    /// Seconds for one call with the sample of `costs.rs`.
    pub(super) cost: f32,
    pub(super) run: Run,
}

impl<Run> Kernel<Run> {
    pub(super) fn new(name: &'static str, lanes: usize, run: Run) -> Self {
        Kernel {
            name,
            lanes,
            cost: f32::INFINITY,
            run,
        }
    }
}

pub(super) type LaneKernel<const W: usize> = Kernel<RunLanes<W>>;

/// Hashes the first `blocks` blocks of each job. The jobs keep the rest. There are at most `lanes` jobs, each with at least
/// `blocks` blocks.
pub(super) type RunLanes<const W: usize> = fn(jobs: &mut [Job<'_, W>], blocks: usize);

/// The kernel with one lane.
pub(super) fn single<H: BlockHash<W>, const W: usize>(name: &'static str) -> LaneKernel<W> {
    LaneKernel::new(name, 1, |jobs, count| {
        let blocks = jobs[0].take(count);
        H::compress(jobs[0].state, blocks);
    })
}

/// The fastest kernel for so many streams, and its cost for each of them. `None` without streams.
pub(super) fn cheapest<'k, Run>(
    kernels: impl IntoIterator<Item = &'k Kernel<Run>>,
    streams: usize,
) -> Option<(&'k Kernel<Run>, f32)> {
    let costs = kernels
        .into_iter()
        .map(|kernel| (kernel, kernel.cost / kernel.lanes.min(streams) as f32));
    costs
        .min_by(|a, b| a.1.total_cmp(&b.1))
        .filter(|_| streams > 0)
}

/// Only the kernel with this name, or else the first one.
pub(super) fn forced<const W: usize>(kernels: &[LaneKernel<W>], name: &str) -> [LaneKernel<W>; 1] {
    [*kernels
        .iter()
        .find(|kernel| kernel.name == name)
        .unwrap_or(&kernels[0])]
}

/// Runs all jobs to their end. If there are more jobs than lanes, those with the most blocks left take turns, so that all
/// lanes are in use until the end.
pub(super) fn run<const W: usize>(kernels: &[LaneKernel<W>], mut jobs: Vec<Job<'_, W>>) {
    assert!(!kernels.is_empty());
    while let Some((kernel, _)) = cheapest(kernels, jobs.len()) {
        let takes_turns = kernel.lanes > 1 && jobs.len() > kernel.lanes;
        if takes_turns {
            jobs.sort_unstable_by_key(|job| Reverse(job.blocks.len()));
        }
        let turn = if takes_turns { TURN_BLOCKS } else { usize::MAX };
        let lanes = jobs.len().min(kernel.lanes);
        let shortest = jobs[..lanes].iter().map(|job| job.blocks.len()).min();
        (kernel.run)(
            &mut jobs[..lanes],
            shortest.map_or(0, |blocks| blocks.min(turn)),
        );
        jobs.retain(|job| !job.blocks.is_empty());
    }
}

/// Runs a kernel with N lanes. Its state is `state[word][lane]`, and all lanes have the same number of blocks. Lanes without
/// a job repeat the first job, and their results are dropped.
///
/// For wide kernels, the blocks are copied first, a few per lane at a time. Streams often start at the same offset within a page, and their
/// lines would push each other out of the cache before they are used.
pub(super) fn gather<const W: usize, const N: usize>(
    jobs: &mut [Job<'_, W>],
    blocks: usize,
    kernel: impl Fn(&mut [[u32; N]; W], &[&[Block]; N]),
) {
    assert!((1..=N).contains(&jobs.len()));
    let job_of = |lane: usize| if lane < jobs.len() { lane } else { 0 };
    let mut state: [[u32; N]; W] =
        array::from_fn(|word| array::from_fn(|lane| jobs[job_of(lane)].state[word]));
    if N <= UNSTAGED_LANES {
        kernel(
            &mut state,
            &array::from_fn(|lane| &jobs[job_of(lane)].blocks[..blocks]),
        );
    } else {
        let mut staged = [[[0; BLOCK_BYTES]; STAGED_BLOCKS]; N];
        for from in (0..blocks).step_by(STAGED_BLOCKS) {
            let count = STAGED_BLOCKS.min(blocks - from);
            for (staged, job) in staged.iter_mut().zip(&*jobs) {
                staged[..count].copy_from_slice(&job.blocks[from..from + count]);
            }
            kernel(
                &mut state,
                &array::from_fn(|lane| &staged[job_of(lane)][..count]),
            );
        }
    }
    for (lane, job) in jobs.iter_mut().enumerate() {
        for (word, state) in job.state.iter_mut().zip(&state) {
            *word = state[lane];
        }
        job.blocks = &job.blocks[blocks..];
    }
}

/// Each lane's block of that index.
pub(super) fn blocks_at<'a, const N: usize>(
    lanes: &[&'a [Block]; N],
    index: usize,
) -> [&'a Block; N] {
    lanes.map(|blocks| &blocks[index])
}
