//! The scheduler for kernels that compute MD5 and SHA-256 in one loop. A signed upload needs both: one for the ETag, and one
//! for the signature.

use super::costs::Kernels;
use super::lanes::{Job, Kernel, TURN_BLOCKS, cheapest};
use super::md5::Md5;
use super::sha256::Sha256;
use super::stream::BlockHash;
#[cfg(target_arch = "x86_64")]
use super::{md5_sha256, sha256_bmi};

/// Hashes the first `blocks` blocks of each job. There are exactly `lanes` jobs of each kind.
pub(super) type PairKernel =
    Kernel<fn(md5: &mut [Job<'_, 4>], sha256: &mut [Job<'_, 8>], blocks: usize)>;

pub(super) fn kernels() -> Vec<PairKernel> {
    let mut kernels = Vec::with_capacity(7);
    #[cfg(target_arch = "x86_64")]
    {
        kernels.extend(md5_sha256::kernels());
        if sha256_bmi::is_available() {
            // SAFETY: the processor has AVX2, BMI1 and BMI2.
            kernels.push(PairKernel::new("bmi2", 1, |md5, sha256, blocks| unsafe {
                sha256_bmi::with_md5(md5, sha256, blocks)
            }));
        }
    }
    kernels.extend([PairKernel::new("alternating", 1, alternate)]);
    kernels
}

/// The best kernel for so many streams of each kind. `None` if it is faster to hash each kind by itself.
pub(super) fn best(kernels: &Kernels, md5: usize, sha256: usize) -> Option<&PairKernel> {
    let pairs = md5.min(sha256);
    let (kernel, cost) = cheapest(
        kernels.pairs.iter().filter(|kernel| kernel.lanes <= pairs),
        pairs,
    )?;
    (cost <= cheapest(&kernels.md5, md5)?.1 + cheapest(&kernels.sha256, sha256)?.1)
        .then_some(kernel)
}

/// Hashes streams in pairs for as long as `choose` has a kernel for the numbers of jobs that are left. Removes the jobs that
/// are done.
pub(super) fn run<'k>(
    choose: impl Fn(usize, usize) -> Option<&'k PairKernel>,
    md5: &mut Vec<Job<'_, 4>>,
    sha256: &mut Vec<Job<'_, 8>>,
) {
    while let Some(&Kernel { lanes, run, .. }) = choose(md5.len(), sha256.len()) {
        // If the streams do not divide into the lanes, they take turns. Otherwise the last ones would run alone.
        let takes_turns = !md5.len().is_multiple_of(lanes);
        let lengths = (0..lanes).map(|lane| md5[lane].blocks.len().min(sha256[lane].blocks.len()));
        let blocks = lengths.fold(
            if takes_turns {
                4 * TURN_BLOCKS
            } else {
                usize::MAX
            },
            usize::min,
        );
        run(&mut md5[..lanes], &mut sha256[..lanes], blocks);
        if takes_turns {
            md5.rotate_left(lanes);
            sha256.rotate_left(lanes);
        }
        md5.retain(|job| !job.blocks.is_empty());
        sha256.retain(|job| !job.blocks.is_empty());
    }
}

/// Hashes one block of each kind in turn. Each has to wait for its own previous step, so the CPU can overlap them.
fn alternate(md5: &mut [Job<'_, 4>], sha256: &mut [Job<'_, 8>], blocks: usize) {
    let (md5, sha256) = (&mut md5[0], &mut sha256[0]);
    for (for_md5, for_sha256) in md5
        .take(blocks)
        .chunks(1)
        .zip(sha256.take(blocks).chunks(1))
    {
        Md5::compress(md5.state, for_md5);
        Sha256::compress(sha256.state, for_sha256);
    }
}
