//! SHA-256 (FIPS 180-4), one stream.

use super::lanes::{LaneKernel, single};
#[cfg(target_arch = "x86_64")]
use super::lanes::{RunLanes, gather};
use super::stream::{Block, BlockHash};
#[cfg(target_arch = "x86_64")]
use super::{sha256_avx2, sha256_avx512, sha256_bmi, sha256_ni};

pub(super) struct Sha256;

impl BlockHash<8> for Sha256 {
    const INITIAL: [u32; 8] = [
        0x6a09_e667,
        0xbb67_ae85,
        0x3c6e_f372,
        0xa54f_f53a,
        0x510e_527f,
        0x9b05_688c,
        0x1f83_d9ab,
        0x5be0_cd19,
    ];
    const BIG_ENDIAN: bool = true;

    fn compress(state: &mut [u32; 8], blocks: &[Block]) {
        #[cfg(target_arch = "x86_64")]
        if blocks.len() >= sha256_avx2::LANES && prefers_bmi() {
            // SAFETY: the processor has AVX2, BMI1 and BMI2.
            return unsafe { sha256_bmi::compress(state, blocks) };
        }
        // aws-lc's assembler code hashes a block before it looks at the count.
        if !blocks.is_empty() {
            // SAFETY: the function updates 8 words, and reads `blocks.len()` blocks of 64 bytes.
            unsafe {
                aws_lc_sys::SHA256_TransformBlocks(
                    state.as_mut_ptr(),
                    blocks.as_ptr().cast(),
                    blocks.len(),
                )
            }
        }
    }

    fn lane_kernels() -> Vec<LaneKernel<8>> {
        detect_kernels()
    }
}

/// aws-lc uses the SHA instructions, but has no code for AVX2.
#[cfg(target_arch = "x86_64")]
fn prefers_bmi() -> bool {
    !sha256_ni::is_available() && sha256_bmi::is_available()
}

#[cfg(target_arch = "x86_64")]
fn detect_kernels() -> Vec<LaneKernel<8>> {
    let mut kernels = Vec::new();
    if !prefers_bmi() {
        kernels.push(single::<Sha256, 8>("aws-lc"));
    }
    if sha256_bmi::is_available() {
        let run: RunLanes<8> = |jobs, count| {
            let blocks = jobs[0].take(count);
            // SAFETY: the processor has AVX2, BMI1 and BMI2.
            unsafe { sha256_bmi::compress(jobs[0].state, blocks) }
        };
        kernels.push(LaneKernel::new("bmi2", 1, run));
    }
    if sha256_ni::is_available() {
        // SAFETY: the processor has the SHA extensions, SSE4.1 and SSSE3.
        let run: RunLanes<8> = |jobs, blocks| {
            gather(jobs, blocks, |state, lanes| unsafe {
                sha256_ni::compress(state, lanes)
            })
        };
        kernels.push(LaneKernel::new("sha-ni-x2", 2, run));
    }
    if sha256_avx2::is_available() {
        // SAFETY: the processor has AVX2.
        let run: RunLanes<8> = |jobs, blocks| {
            gather(jobs, blocks, |state, lanes| unsafe {
                sha256_avx2::compress(state, lanes)
            })
        };
        kernels.push(LaneKernel::new("avx2-x8", sha256_avx2::LANES, run));
    }
    if sha256_avx512::is_available() {
        // SAFETY: the processor has AVX-512F and AVX-512BW.
        let run: RunLanes<8> = |jobs, blocks| {
            gather(jobs, blocks, |state, lanes| unsafe {
                sha256_avx512::compress(state, lanes)
            })
        };
        kernels.push(LaneKernel::new("avx512-x16", 16, run));
    }
    kernels
}

#[cfg(not(target_arch = "x86_64"))]
fn detect_kernels() -> Vec<LaneKernel<8>> {
    vec![single::<Sha256, 8>("aws-lc")]
}

/// The round constants: fractional parts of the cube roots of the first 64 primes.
#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
pub(super) const K: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];
