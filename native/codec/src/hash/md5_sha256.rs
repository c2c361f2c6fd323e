//! MD5 and SHA-256 in one loop, with the SHA instructions.
//!
//! In both, each step waits for the one before. With their steps in turn, SHA-256 runs while MD5 waits.

#![allow(
    clippy::needless_range_loop,
    reason = "the index is that of the blocks of several streams"
)]

use std::arch::x86_64::*;
use std::array;
use std::hint::black_box;

use super::lanes::Job;
use super::md5::{T, md5_rounds, md5_step};
use super::ordering::{fixed_32, fixed_128};
use super::pairs::PairKernel;
use super::sha256_ni::{self, Halves, extend, halves_of, rounds, schedule_start, sum, words_of};
use super::stream::Block;
use super::transpose::words_of_4;
use crate::cpu::{self, Feature};

pub(super) fn kernels() -> Vec<PairKernel> {
    macro_rules! kernel {
        ($name:literal, $run:ident, $lanes:literal) => {
            // SAFETY: the processor has the SHA extensions, SSE4.1 and SSSE3, and AVX-512VL where it is used.
            PairKernel::new($name, $lanes, |md5, sha256, count| unsafe {
                $run::<$lanes>(md5, sha256, count)
            })
        };
    }
    if !sha256_ni::is_available() {
        return Vec::new();
    }
    let mut kernels = vec![
        kernel!("sha-ni", in_integers, 1),
        kernel!("sha-ni-x2", in_integers, 2),
    ];
    if cpu::has(&[Feature::Avx512f, Feature::Avx512vl]) {
        kernels.extend([
            kernel!("sha-ni-avx512-x2", in_vectors, 2),
            kernel!("sha-ni-avx512-x3", in_vectors, 3),
            kernel!("sha-ni-avx512-x4", in_vectors, 4),
        ]);
    }
    kernels
}

/// Hashes `count` blocks of N jobs of each kind. MD5 runs in the integer registers.
#[target_feature(enable = "sha,sse4.1,ssse3")]
fn in_integers<const N: usize>(md5: &mut [Job<'_, 4>], sha256: &mut [Job<'_, 8>], count: usize) {
    let (md5_blocks, sha256_blocks) = take_blocks::<N>(md5, sha256, count);
    let mut sha = ShaLanes::<N>::new(sha256);
    // Hidden from the compiler, which would otherwise add known constants last.
    let constants = black_box(&T);
    let [mut a, mut b, mut c, mut d]: [[u32; N]; 4] =
        array::from_fn(|word| array::from_fn(|lane| md5[lane].state[word]));
    for block in 0..md5_blocks[0].len() {
        let word = |lane: usize, i: usize| {
            u32::from_le_bytes(md5_blocks[lane][block].as_chunks::<4>().0[i])
        };
        let before = [a, b, c, d];
        macro_rules! step {
            ($f:ident, $a:ident, $b:ident, $c:ident, $d:ident, $m:literal, $t:expr, $s:literal) => {
                for i in 0..N {
                    md5_step!(
                        $f,
                        $a[i],
                        $b[i],
                        $c[i],
                        $d[i],
                        word(i, $m),
                        constants[$t],
                        $s
                    );
                    $a[i] = fixed_32($a[i]);
                }
                sha.after_step::<{ $t }>(&sha256_blocks, block);
            };
        }
        md5_rounds!(step, a, b, c, d);
        for (word, before) in [&mut a, &mut b, &mut c, &mut d].into_iter().zip(before) {
            *word = array::from_fn(|lane| word[lane].wrapping_add(before[lane]));
        }
    }
    for lane in 0..N {
        *md5[lane].state = [a[lane], b[lane], c[lane], d[lane]];
    }
    sha.store(sha256);
}

/// The same with up to four streams of MD5 in the lanes of a 128-bit register. Wider registers would slow the SHA
/// instructions down on Intel's processors.
#[target_feature(enable = "sha,sse4.1,ssse3,avx512f,avx512vl")]
fn in_vectors<const N: usize>(md5: &mut [Job<'_, 4>], sha256: &mut [Job<'_, 8>], count: usize) {
    let (md5_blocks, sha256_blocks) = take_blocks::<N>(md5, sha256, count);
    let mut sha = ShaLanes::<N>::new(sha256);
    let mut words = [_mm_setzero_si128(); 4];
    for (i, word) in words.iter_mut().enumerate() {
        let lane = |lane: usize| md5[lane % N].state[i].cast_signed();
        *word = _mm_setr_epi32(lane(0), lane(1), lane(2), lane(3));
    }
    for block in 0..md5_blocks[0].len() {
        let message = words_of_4(array::from_fn(|lane| &md5_blocks[lane % N][block]));
        let [mut a, mut b, mut c, mut d] = words;
        // The round functions as truth tables of (b, c, d).
        macro_rules! step {
            (F, $($rest:tt)*) => { step!(@ 0xca, $($rest)*) };
            (G, $($rest:tt)*) => { step!(@ 0xe4, $($rest)*) };
            (H, $($rest:tt)*) => { step!(@ 0x96, $($rest)*) };
            (I, $($rest:tt)*) => { step!(@ 0x39, $($rest)*) };
            (@ $truth:literal, $a:ident, $b:ident, $c:ident, $d:ident, $m:literal, $t:expr, $s:literal) => {
                let constant = _mm_set1_epi32(T[$t].cast_signed());
                let early = fixed_128(_mm_add_epi32(_mm_add_epi32(message[$m], constant), $a));
                let mixed = _mm_ternarylogic_epi32::<$truth>($b, $c, $d);
                $a = _mm_add_epi32(_mm_rol_epi32::<$s>(_mm_add_epi32(early, mixed)), $b);
                sha.after_step::<{ $t }>(&sha256_blocks, block);
            };
        }
        md5_rounds!(step, a, b, c, d);
        for (word, new) in words.iter_mut().zip([a, b, c, d]) {
            *word = _mm_add_epi32(*word, new);
        }
    }
    // SAFETY: both types are 64 bytes of integers.
    let words: [[u32; 4]; 4] = unsafe { std::mem::transmute(words) };
    for (lane, job) in md5.iter_mut().take(N).enumerate() {
        *job.state = words.map(|word| word[lane]);
    }
    sha.store(sha256);
}

/// Takes `count` blocks from each of the first N jobs of both kinds.
#[inline]
fn take_blocks<'a, 'b, const N: usize>(
    md5: &mut [Job<'a, 4>],
    sha256: &mut [Job<'b, 8>],
    count: usize,
) -> ([&'a [Block]; N], [&'b [Block]; N]) {
    (
        array::from_fn(|lane| md5[lane].take(count)),
        array::from_fn(|lane| sha256[lane].take(count)),
    )
}

/// SHA-256 of N streams, in pieces of four rounds.
struct ShaLanes<const N: usize> {
    /// The chaining values before the current block, and during it.
    before: [Halves; N],
    working: [Halves; N],
    schedules: [[__m128i; 4]; N],
}

impl<const N: usize> ShaLanes<N> {
    #[inline]
    #[target_feature(enable = "sha,sse4.1,ssse3")]
    fn new(jobs: &[Job<'_, 8>]) -> Self {
        let before = array::from_fn(|lane| halves_of(&jobs[lane].state.map(|word| [word]), 0));
        ShaLanes {
            before,
            working: before,
            schedules: [[_mm_setzero_si128(); 4]; N],
        }
    }

    /// Runs the rounds that follow this step of MD5. The 16 pieces of each lane are spread over the 64 steps. Two lanes at a
    /// time take turns, as more would not fit into the registers.
    #[inline]
    #[target_feature(enable = "sha,sse4.1,ssse3")]
    fn after_step<const STEP: usize>(&mut self, blocks: &[&[Block]; N], block: usize) {
        let turn = STEP * N / 4;
        if turn == (STEP + 1) * N / 4 {
            return;
        }
        let (lane, piece) = if turn < N / 2 * 32 {
            (turn / 32 * 2 + turn % 2, turn % 32 / 2)
        } else {
            (N - 1, turn % 16)
        };
        let (working, schedule) = (&mut self.working[lane], &mut self.schedules[lane]);
        if piece == 0 {
            *schedule = schedule_start(&blocks[lane][block]);
            *working = self.before[lane];
        }
        rounds(working, schedule, piece);
        working.abef = fixed_128(working.abef);
        if piece < 12 {
            extend(schedule, piece);
        }
        if piece == 15 {
            self.before[lane] = sum(*working, self.before[lane]);
        }
    }

    #[inline]
    #[target_feature(enable = "sha,sse4.1,ssse3")]
    fn store(&self, jobs: &mut [Job<'_, 8>]) {
        for (job, halves) in jobs.iter_mut().zip(self.before) {
            *job.state = words_of(halves);
        }
    }
}
