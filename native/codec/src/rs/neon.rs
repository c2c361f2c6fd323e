//! NEON: multiplies 16 bytes by a coefficient with two table lookups in registers (TBL), one for the low and one for the
//! high nibbles. The method is that of `avx2.rs`.

use std::arch::aarch64::*;
use std::arch::is_aarch64_feature_detected;

use super::field::NibbleTable;
use super::kernel::{Coefficients, ROWS_AT_ONCE};
use super::scalar;

const VECTOR_BYTES: usize = 16;
/// Vectors per step, which share the loads of the tables. With four rows, their sums and nibbles take 24 of the 32 registers.
const STEP_VECTORS: usize = 4;
const STEP_BYTES: usize = STEP_VECTORS * VECTOR_BYTES;

type Step = [uint8x16_t; STEP_VECTORS];

pub(super) fn is_available() -> bool {
    is_aarch64_feature_detected!("neon")
}

/// See [`Coefficients::multiply`], which checks counts and lengths.
#[target_feature(enable = "neon")]
pub(super) fn multiply(coefficients: &Coefficients, sources: &[&[u8]], out: &mut [&mut [u8]]) {
    let rows = coefficients
        .nibbles
        .chunks(ROWS_AT_ONCE * coefficients.columns);
    for (tables, out) in rows.zip(out.chunks_mut(ROWS_AT_ONCE)) {
        match out {
            [a, b, c, d] => multiply_rows(tables, sources, [a, b, c, d]),
            [a, b, c] => multiply_rows(tables, sources, [a, b, c]),
            [a, b] => multiply_rows(tables, sources, [a, b]),
            [a] => multiply_rows(tables, sources, [a]),
            _ => unreachable!("chunks hold one to {ROWS_AT_ONCE} rows"),
        }
    }
    let whole_steps = sources[0].len() / STEP_BYTES * STEP_BYTES;
    scalar::multiply(coefficients, sources, out, whole_steps);
}

/// `tables` holds R rows, one after the other. Skips the bytes after the last whole step.
#[target_feature(enable = "neon")]
fn multiply_rows<const R: usize>(
    tables: &[NibbleTable],
    sources: &[&[u8]],
    mut out: [&mut [u8]; R],
) {
    let columns = sources.len();
    // Sliced here, so that the inner loop needs no bounds checks for the tables.
    let rows: [&[NibbleTable]; R] = std::array::from_fn(|row| &tables[row * columns..][..columns]);
    let nibble = vdupq_n_u8(0x0f);
    for step in 0..out[0].len() / STEP_BYTES {
        let mut sums = [[vdupq_n_u8(0); STEP_VECTORS]; R];
        for (column, source) in sources.iter().enumerate() {
            let vectors = load_step(&source.as_chunks().0[step]);
            let low = vectors.map(|bytes| vandq_u8(bytes, nibble));
            let high = vectors.map(|bytes| vshrq_n_u8::<4>(bytes));
            for (row, sum) in rows.iter().zip(&mut sums) {
                let (of_low, of_high) = (load(&row[column].low), load(&row[column].high));
                for i in 0..STEP_VECTORS {
                    let product =
                        veorq_u8(vqtbl1q_u8(of_low, low[i]), vqtbl1q_u8(of_high, high[i]));
                    sum[i] = veorq_u8(sum[i], product);
                }
            }
        }
        for (out, sum) in out.iter_mut().zip(sums) {
            store_step(&mut out.as_chunks_mut().0[step], sum);
        }
    }
}

#[inline]
#[target_feature(enable = "neon")]
fn load(bytes: &[u8; VECTOR_BYTES]) -> uint8x16_t {
    // SAFETY: 16 readable bytes; the load needs no alignment.
    unsafe { vld1q_u8(bytes.as_ptr()) }
}

#[inline]
#[target_feature(enable = "neon")]
fn load_step(bytes: &[u8; STEP_BYTES]) -> Step {
    std::array::from_fn(|i| load(&bytes.as_chunks().0[i]))
}

#[inline]
#[target_feature(enable = "neon")]
fn store_step(bytes: &mut [u8; STEP_BYTES], step: Step) {
    for (bytes, vector) in bytes.as_chunks_mut::<VECTOR_BYTES>().0.iter_mut().zip(step) {
        // SAFETY: 16 writable bytes; the store needs no alignment.
        unsafe { vst1q_u8(bytes.as_mut_ptr(), vector) }
    }
}
