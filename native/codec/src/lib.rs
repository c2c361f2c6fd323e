//! The computations on bytes: Reed-Solomon ([`rs`]), checksums ([`crc`]), hashes ([`hash`]) and encryption ([`aead`]).
//!
//! Everything here is pure computation on buffers of the caller. It does not block, and knows no files, sockets or JavaScript.
//!
//! # Rules
//!
//! - Any k blocks of a stripe give back the others: `any_k_blocks_give_back_the_others`.
//! - Every kernel gives the same result as the reference: `every_kernel_equals_the_reference`, `every_length_around_the_vector_widths`.
//! - Encrypted data opens only with its key, blob and unit: `everything_that_names_a_unit_is_bound`.
//!
//! # When you change it
//!
//! - The generator matrix and the key derivation are part of the stored format: `four_plus_two_is_pinned`.
//! - Kernels are chosen at run time, so that one binary runs on every CPU. Test all of them ([`rs::Kernel::available`],
//!   [`hash::lane_kernels`]) and measure with `cargo run --release --example throughput -p anvil-codec`.
//! - On x64, `npm run test:codec-arm64` tests the NEON kernels in QEMU.

pub mod aead;
#[cfg(target_arch = "x86_64")]
mod cpu;
pub mod crc;
pub mod hash;
pub mod rs;

/// Bytes of a block that one CRC-32C covers: the smallest range that is read and verified on its own.
pub const UNIT_BYTES: usize = 32 * 1024;

/// The kernels in use on this host, as `purpose:kernel`, for the log and the bench.
pub fn features() -> Vec<String> {
    let mut features = vec![format!("reed-solomon:{}", rs::kernel_name())];
    features.extend(hash::kernel_names());
    features.push(format!("crc:{}", crc::kernel_name()));
    features.extend(["sha1:aws-lc", "aes-gcm:aws-lc"].map(String::from));
    features
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uploads move between threads with all of their state.
    #[test]
    fn state_may_move_between_threads() {
        fn is_send<T: Send>() {}
        fn is_send_and_sync<T: Send + Sync>() {}
        is_send::<hash::Hasher>();
        is_send::<hash::FastDigest>();
        is_send::<crc::State>();
        is_send_and_sync::<rs::Code>();
        is_send_and_sync::<aead::DataKey>();
        is_send_and_sync::<aead::BlobKey>();
    }

    /// The tests force only the kernels that are detected. They would pass without NEON if it were not.
    #[cfg(target_arch = "aarch64")]
    #[test]
    fn arm64_uses_neon() {
        assert_eq!(features()[0], "reed-solomon:neon");
        assert!(hash::lane_kernels().contains(&(hash::Algorithm::Md5, "neon-4x4", 16)));
    }

    #[test]
    fn features_name_each_kernel() {
        let features = features();
        assert!(features.iter().all(|feature| {
            feature
                .split_once(':')
                .is_some_and(|(_, kernel)| !kernel.is_empty())
        }));
    }
}
