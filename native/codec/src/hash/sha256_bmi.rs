//! SHA-256 of one stream, for processors without SHA instructions. AVX2 computes the message schedules of 8 blocks at once.
//! The rounds run in the integer registers, with the rotations of BMI2.

use std::hint::black_box;

use super::lanes::Job;
use super::md5::{T, md5_rounds, md5_step};
use super::ordering::fixed_32;
use super::sha256_avx2::{LANES, Schedule, expand};
use super::stream::Block;
use crate::cpu::{self, Feature};

pub(super) fn is_available() -> bool {
    cpu::has(&[Feature::Avx2, Feature::Bmi1, Feature::Bmi2])
}

#[target_feature(enable = "avx2,bmi1,bmi2")]
pub(super) fn compress(state: &mut [u32; 8], blocks: &[Block]) {
    let mut schedule = Schedule([[0; LANES]; 64]);
    for group in blocks.chunks(LANES) {
        expand(padded(group), &mut schedule);
        for block in 0..group.len() {
            let mut words = *state;
            for sixteen in schedule.0.as_chunks::<16>().0 {
                macro_rules! rounds { ($($t:literal)*) => { $( words = round(words, sixteen[$t][block]); )* } }
                rounds!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
            }
            add(state, words);
        }
    }
}

/// Hashes `count` blocks of the first job of each kind in one loop. SHA-256 runs while a step of MD5 waits for the last.
#[target_feature(enable = "avx2,bmi1,bmi2")]
pub(super) fn with_md5(md5: &mut [Job<'_, 4>], sha256: &mut [Job<'_, 8>], count: usize) {
    let (md5, sha256) = (&mut md5[0], &mut sha256[0]);
    let mut schedule = Schedule([[0; LANES]; 64]);
    // Hidden from the compiler, which would otherwise add known constants last.
    let constants = black_box(T);
    for group in sha256.take(count).chunks(LANES) {
        expand(padded(group), &mut schedule);
        for (block, message) in md5.take(group.len()).iter().enumerate() {
            // A copy on the stack needs no register for its address.
            let message = black_box(*message);
            let mut words = *sha256.state;
            let [mut a, mut b, mut c, mut d] = *md5.state;
            macro_rules! step {
                ($f:ident, $a:ident, $b:ident, $c:ident, $d:ident, $m:literal, $t:expr, $s:literal) => {
                    let word = u32::from_le_bytes(message.as_chunks::<4>().0[$m]);
                    md5_step!($f, $a, $b, $c, $d, word, constants[$t], $s);
                    $a = fixed_32($a);
                    words = round(words, schedule.0[$t][block]);
                };
            }
            md5_rounds!(step, a, b, c, d);
            add(md5.state, [a, b, c, d]);
            add(sha256.state, words);
        }
    }
}

#[inline(always)]
fn round([a, b, c, d, e, f, g, h]: [u32; 8], scheduled: u32) -> [u32; 8] {
    let early = fixed_32(h.wrapping_add(scheduled));
    let chosen = fixed_32(early.wrapping_add(g ^ (e & (f ^ g))));
    let t1 = chosen.wrapping_add(e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25));
    let new_e = fixed_32(d.wrapping_add(t1));
    let with_majority = fixed_32(t1.wrapping_add(b ^ ((a ^ b) & (b ^ c))));
    let big_sigma0 = a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22);
    [
        fixed_32(with_majority.wrapping_add(big_sigma0)),
        a,
        b,
        c,
        new_e,
        e,
        f,
        g,
    ]
}

#[inline(always)]
fn add<const W: usize>(state: &mut [u32; W], words: [u32; W]) {
    for (sum, word) in state.iter_mut().zip(words) {
        *sum = fixed_32(sum.wrapping_add(word));
    }
}

/// Fills the lanes that a short group leaves empty with its first block.
#[inline(always)]
fn padded(group: &[Block]) -> [&Block; LANES] {
    std::array::from_fn(|lane| group.get(lane).unwrap_or(&group[0]))
}
