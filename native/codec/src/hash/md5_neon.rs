//! MD5 of 8 or 16 streams, in groups of four per 128-bit register.
//!
//! A step is a chain of at least five instructions, because a rotation takes two. Each has a latency of two cycles, so one
//! group alone is slower than the scalar kernels. Several groups use each other's waiting times.

use std::arch::aarch64::*;
use std::arch::{asm, is_aarch64_feature_detected};
use std::array;
use std::hint::black_box;

use super::md5::{T, md5_rounds};
use super::stream::Block;

const GROUP_LANES: usize = 4;

pub(super) fn is_available() -> bool {
    is_aarch64_feature_detected!("neon")
}

/// Folds the blocks of the lanes, all of one length, into the chaining values `state[word][lane]`.
#[target_feature(enable = "neon")]
pub(super) fn compress<const GROUPS: usize, const LANES: usize>(
    state: &mut [[u32; LANES]; 4],
    lanes: &[&[Block]; LANES],
) {
    const { assert!(LANES == GROUPS * GROUP_LANES) };
    // Hidden from the compiler, which would otherwise build each constant with three instructions instead of one load.
    let constants = black_box(&T);
    let mut words: [[uint32x4_t; GROUPS]; 4] =
        array::from_fn(|word| array::from_fn(|group| load(&state[word].as_chunks().0[group])));
    let mut message = [[vdupq_n_u32(0); 16]; GROUPS];
    for block in 0..lanes[0].len() {
        for (message, lanes) in message.iter_mut().zip(lanes.as_chunks::<GROUP_LANES>().0) {
            transpose(lanes.map(|blocks| &blocks[block]), message);
        }
        let [mut a, mut b, mut c, mut d] = words;
        macro_rules! step {
            (@F $b:expr, $c:expr, $d:expr) => { vbslq_u32($b, $c, $d) };
            (@G $b:expr, $c:expr, $d:expr) => { vbslq_u32($d, $b, $c) };
            (@H $b:expr, $c:expr, $d:expr) => { veorq_u32($b, computed(veorq_u32($c, $d))) };
            (@I $b:expr, $c:expr, $d:expr) => { veorq_u32($c, vornq_u32($b, $d)) };
            ($f:ident, $a:ident, $b:ident, $c:ident, $d:ident, $m:literal, $t:expr, $s:literal) => {
                let constant = vdupq_n_u32(constants[$t]);
                for i in 0..GROUPS {
                    let early = computed(vaddq_u32(vaddq_u32(message[i][$m], constant), $a[i]));
                    let sum = vaddq_u32(early, step!(@$f $b[i], $c[i], $d[i]));
                    let turned = vsliq_n_u32::<$s>(vshrq_n_u32::<{ 32 - $s }>(sum), sum);
                    $a[i] = vaddq_u32(turned, $b[i]);
                }
            };
        }
        md5_rounds!(step, a, b, c, d);
        for (word, new) in words.iter_mut().zip([a, b, c, d]) {
            *word = array::from_fn(|group| vaddq_u32(word[group], new[group]));
        }
    }
    for (state, word) in state.iter_mut().zip(words) {
        for (lanes, group) in state.as_chunks_mut().0.iter_mut().zip(word) {
            store(lanes, group);
        }
    }
}

/// Loads a block of each lane. `words[i]` then holds the i-th 32-bit word of every lane.
#[inline]
#[target_feature(enable = "neon")]
fn transpose(lanes: [&Block; GROUP_LANES], words: &mut [uint32x4_t; 16]) {
    for (quarter, words) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        let rows = lanes.map(|block| {
            let bytes = &block.as_chunks::<16>().0[quarter];
            // SAFETY: 16 readable bytes; the load needs no alignment.
            vreinterpretq_u32_u8(unsafe { vld1q_u8(bytes.as_ptr()) })
        });
        let low = [vzip1q_u32(rows[0], rows[2]), vzip1q_u32(rows[1], rows[3])];
        let high = [vzip2q_u32(rows[0], rows[2]), vzip2q_u32(rows[1], rows[3])];
        *words = [
            vzip1q_u32(low[0], low[1]),
            vzip2q_u32(low[0], low[1]),
            vzip1q_u32(high[0], high[1]),
            vzip2q_u32(high[0], high[1]),
        ];
    }
}

/// Returns `value`. The compiler cannot merge it with later operations, which wait for the step before (see `ordering.rs`).
#[inline]
#[target_feature(enable = "neon")]
fn computed(mut value: uint32x4_t) -> uint32x4_t {
    // SAFETY: a comment; no instruction, and no memory is touched.
    unsafe {
        asm!("/* {0:v} */", inout(vreg) value, options(pure, nomem, nostack, preserves_flags))
    };
    value
}

#[inline]
#[target_feature(enable = "neon")]
fn load(lanes: &[u32; GROUP_LANES]) -> uint32x4_t {
    // SAFETY: four readable words.
    unsafe { vld1q_u32(lanes.as_ptr()) }
}

#[inline]
#[target_feature(enable = "neon")]
fn store(lanes: &mut [u32; GROUP_LANES], value: uint32x4_t) {
    // SAFETY: four writable words.
    unsafe { vst1q_u32(lanes.as_mut_ptr(), value) }
}
