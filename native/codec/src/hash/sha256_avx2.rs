//! SHA-256 of 8 streams in 256-bit registers.

use std::arch::x86_64::*;

use super::lanes::blocks_at;
use super::md5_avx2::{load, store};
use super::sha256::K;
use super::stream::Block;
use super::transpose::words_of_8;
use crate::cpu::{self, Feature};

pub(super) const LANES: usize = 8;

/// For each round and lane, the word of the message schedule plus the round's constant.
#[repr(align(32))]
pub(super) struct Schedule(pub(super) [[u32; LANES]; 64]);

pub(super) fn is_available() -> bool {
    cpu::has(&[Feature::Avx2])
}

macro_rules! xor {
    ($last:expr) => { $last };
    ($first:expr, $($rest:expr),+) => { _mm256_xor_si256($first, xor!($($rest),+)) };
}

macro_rules! add {
    ($last:expr) => { $last };
    ($first:expr, $($rest:expr),+) => { _mm256_add_epi32($first, add!($($rest),+)) };
}

/// Rotates right. AVX2 has no instruction for that.
macro_rules! ror {
    ($x:expr, $bits:literal) => {
        _mm256_or_si256(
            _mm256_srli_epi32::<$bits>($x),
            _mm256_slli_epi32::<{ 32 - $bits }>($x),
        )
    };
}

/// Folds the blocks of the lanes, all of one length, into the chaining values `state[word][lane]`.
#[target_feature(enable = "avx2")]
pub(super) fn compress(state: &mut [[u32; LANES]; 8], lanes: &[&[Block]; LANES]) {
    let mut schedule = Schedule([[0; LANES]; 64]);
    for block in 0..lanes[0].len() {
        expand(blocks_at(lanes, block), &mut schedule);
        let mut words = [_mm256_setzero_si256(); 8];
        for (word, lanes) in words.iter_mut().zip(&*state) {
            *word = load(lanes);
        }
        let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = words;
        for eight in schedule.0.as_chunks::<8>().0 {
            macro_rules! rounds {
                ($($t:literal)*) => { $(
                    let big_sigma1 = xor!(ror!(e, 6), ror!(e, 11), ror!(e, 25));
                    let choose = xor!(_mm256_and_si256(e, f), _mm256_andnot_si256(e, g));
                    let t1 = add!(big_sigma1, choose, h, load(&eight[$t]));
                    let big_sigma0 = xor!(ror!(a, 2), ror!(a, 13), ror!(a, 22));
                    let majority = xor!(b, _mm256_and_si256(xor!(a, b), xor!(b, c)));
                    (h, g, f, e) = (g, f, e, add!(d, t1));
                    (d, c, b, a) = (c, b, a, add!(t1, big_sigma0, majority));
                )* };
            }
            rounds!(0 1 2 3 4 5 6 7);
        }
        for (lanes, word) in state.iter_mut().zip([a, b, c, d, e, f, g, h]) {
            store(lanes, add!(load(lanes), word));
        }
    }
}

/// Computes the message schedules of 8 blocks. A schedule does not depend on the chaining value, so the blocks may also
/// belong to one stream.
#[target_feature(enable = "avx2")]
pub(super) fn expand(blocks: [&Block; LANES], schedule: &mut Schedule) {
    let swap_bytes =
        _mm256_broadcastsi128_si256(_mm_set_epi64x(0x0c0d_0e0f_0809_0a0b, 0x0405_0607_0001_0203));
    let w = &mut schedule.0;
    for (word, bytes) in w.iter_mut().zip(words_of_8(blocks)) {
        store(word, _mm256_shuffle_epi8(bytes, swap_bytes));
    }
    let mut latest = [load(&w[14]), load(&w[15])];
    for t in 0..64 {
        let word = load(&w[t]);
        store(&mut w[t], add!(word, _mm256_set1_epi32(K[t].cast_signed())));
        if t < 48 {
            let (early, late) = (load(&w[t + 1]), latest[0]);
            let sigma0 = xor!(
                ror!(early, 7),
                ror!(early, 18),
                _mm256_srli_epi32::<3>(early)
            );
            let sigma1 = xor!(
                ror!(late, 17),
                ror!(late, 19),
                _mm256_srli_epi32::<10>(late)
            );
            latest = [latest[1], add!(sigma1, sigma0, word, load(&w[t + 9]))];
            store(&mut w[t + 16], latest[1]);
        }
    }
}
