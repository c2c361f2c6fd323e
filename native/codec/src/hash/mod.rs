//! Computes hashes, MD5 and SHA-256 also of many streams side by side.
//!
//! In MD5 each step depends on the one before, so one stream cannot use the whole core. But a vector register can hold the
//! same word of 4, 8 or 16 streams. [`update_many`] schedules that. A [`Hasher`] keeps the plain chaining value between calls,
//! so a stream can be hashed alone now and in a lane the next time.

mod costs;
mod digest;
mod fast;
mod lanes;
mod md5;
#[cfg(target_arch = "x86_64")]
mod md5_avx2;
#[cfg(target_arch = "x86_64")]
mod md5_avx512;
#[cfg(target_arch = "aarch64")]
mod md5_neon;
#[cfg(target_arch = "x86_64")]
mod md5_sha256;
#[cfg(target_arch = "x86_64")]
mod ordering;
mod pairs;
mod sha256;
#[cfg(target_arch = "x86_64")]
mod sha256_avx2;
#[cfg(target_arch = "x86_64")]
mod sha256_avx512;
#[cfg(target_arch = "x86_64")]
mod sha256_bmi;
#[cfg(target_arch = "x86_64")]
mod sha256_ni;
mod stream;
#[cfg(target_arch = "x86_64")]
mod transpose;

use std::hash::Hasher as _;

use aws_lc_rs::{digest as aws, hmac};
use twox_hash::{XxHash3_64, XxHash3_128, XxHash64};

pub use digest::Digest;
pub use fast::FastDigest;

use costs::KERNELS;
use lanes::{Job, cheapest};
use md5::Md5;
use sha256::Sha256;
use stream::Stream;

/// A hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Algorithm {
    /// RFC 1321. For ETags and Content-MD5. Not safe against attackers.
    Md5,
    /// FIPS 180-4. For `x-amz-checksum-sha1`.
    Sha1,
    /// FIPS 180-4.
    Sha256,
    /// FIPS 180-4. For `x-amz-checksum-sha512`.
    Sha512,
    /// The three of `x-amz-checksum-xxhash*`, with seed 0. The digest is the canonical form of the xxHash specification:
    /// big-endian. Not safe against attackers.
    XxHash64,
    XxHash3,
    XxHash128,
}

impl Algorithm {
    /// Length of a digest in bytes.
    pub const fn digest_bytes(self) -> usize {
        match self {
            Algorithm::Md5 => 16,
            Algorithm::Sha1 => 20,
            Algorithm::Sha256 => 32,
            Algorithm::Sha512 => 64,
            Algorithm::XxHash64 | Algorithm::XxHash3 => 8,
            Algorithm::XxHash128 => 16,
        }
    }
}

/// A hash in progress. The digest does not depend on how the input is split.
#[derive(Clone)]
pub struct Hasher {
    algorithm: Algorithm,
    inner: Inner,
}

#[derive(Clone)]
enum Inner {
    Md5(Stream<Md5, 4>),
    Sha256(Stream<Sha256, 8>),
    /// SHA-1 and SHA-512.
    Aws(Box<aws::Context>),
    XxHash64(Box<XxHash64>),
    XxHash3(Box<XxHash3_64>),
    XxHash128(Box<XxHash3_128>),
}

impl Inner {
    fn update(&mut self, data: &[u8]) {
        match self {
            Inner::Md5(stream) => stream.update(data),
            Inner::Sha256(stream) => stream.update(data),
            Inner::Aws(context) => context.update(data),
            Inner::XxHash64(state) => state.write(data),
            Inner::XxHash3(state) => state.write(data),
            Inner::XxHash128(state) => state.write(data),
        }
    }
}

impl Hasher {
    pub fn new(algorithm: Algorithm) -> Hasher {
        let inner = match algorithm {
            Algorithm::Md5 => Inner::Md5(Stream::new()),
            Algorithm::Sha1 => {
                Inner::Aws(Box::new(aws::Context::new(&aws::SHA1_FOR_LEGACY_USE_ONLY)))
            }
            Algorithm::Sha256 => Inner::Sha256(Stream::new()),
            Algorithm::Sha512 => Inner::Aws(Box::new(aws::Context::new(&aws::SHA512))),
            Algorithm::XxHash64 => Inner::XxHash64(Box::new(XxHash64::with_seed(0))),
            Algorithm::XxHash3 => Inner::XxHash3(Box::new(XxHash3_64::new())),
            Algorithm::XxHash128 => Inner::XxHash128(Box::new(XxHash3_128::new())),
        };
        Hasher { algorithm, inner }
    }

    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    pub fn update(&mut self, data: &[u8]) {
        self.inner.update(data);
    }

    pub fn finish(self) -> Digest {
        match self.inner {
            Inner::Md5(stream) => Digest::new(&stream.finish()),
            Inner::Sha256(stream) => Digest::new(&stream.finish()),
            Inner::Aws(context) => Digest::new(context.finish().as_ref()),
            Inner::XxHash64(state) => Digest::new(&state.finish().to_be_bytes()),
            Inner::XxHash3(state) => Digest::new(&state.finish().to_be_bytes()),
            Inner::XxHash128(state) => Digest::new(&state.finish_128().to_be_bytes()),
        }
    }
}

/// The digest of `data`.
pub fn digest(algorithm: Algorithm, data: &[u8]) -> Digest {
    if algorithm == Algorithm::Sha256 {
        return Digest::new(aws::digest(&aws::SHA256, data).as_ref());
    }
    let mut hasher = Hasher::new(algorithm);
    hasher.update(data);
    hasher.finish()
}

/// Updates each hasher with its slice. Works side by side where that is faster. The result is the same as with
/// [`Hasher::update`].
///
/// Algorithms can be mixed, and slices can differ in length: when a lane is free, it takes the next stream. This pays for
/// streams of the same algorithm with some KiB each.
pub fn update_many(work: &mut [(&mut Hasher, &[u8])]) {
    let (mut md5, mut sha256) = jobs(work);
    pairs::run(
        |md5, sha256| pairs::best(&KERNELS, md5, sha256),
        &mut md5,
        &mut sha256,
    );
    lanes::run(&KERNELS.md5, md5);
    lanes::run(&KERNELS.sha256, sha256);
}

/// [`update_many`] with one kernel of [`lane_kernels`], even for few streams. Other algorithms run without it. For tests and
/// measurements.
pub fn update_many_with(kernel: &str, work: &mut [(&mut Hasher, &[u8])]) {
    let (md5, sha256) = jobs(work);
    lanes::run(&lanes::forced(&KERNELS.md5, kernel), md5);
    lanes::run(&lanes::forced(&KERNELS.sha256, kernel), sha256);
}

/// The kernels that this CPU can run: algorithm, name, and number of lanes.
pub fn lane_kernels() -> Vec<(Algorithm, &'static str, usize)> {
    let md5 = KERNELS
        .md5
        .iter()
        .map(|kernel| (Algorithm::Md5, kernel.name, kernel.lanes));
    let sha256 = KERNELS
        .sha256
        .iter()
        .map(|kernel| (Algorithm::Sha256, kernel.name, kernel.lanes));
    md5.chain(sha256).collect()
}

/// Buffers partial blocks. Returns the whole blocks of MD5 and SHA-256, which must be hashed next. Other algorithms are updated.
fn jobs<'a>(work: &'a mut [(&mut Hasher, &[u8])]) -> (Vec<Job<'a, 4>>, Vec<Job<'a, 8>>) {
    let (mut md5, mut sha256) = (Vec::new(), Vec::new());
    for (hasher, data) in work {
        match &mut hasher.inner {
            Inner::Md5(stream) => md5.extend(stream.job(data)),
            Inner::Sha256(stream) => sha256.extend(stream.job(data)),
            other => other.update(data),
        }
    }
    (md5, sha256)
}

/// HMAC-SHA-256 (RFC 2104).
pub fn hmac_sha256(key: &[u8], data: &[u8]) -> [u8; 32] {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), data);
    tag.as_ref()
        .try_into()
        .expect("an HMAC-SHA-256 tag has 32 bytes")
}

/// Whether `tag` is the HMAC-SHA-256 of `data`. Takes the same time for every tag.
pub fn is_hmac_sha256(key: &[u8], data: &[u8], tag: &[u8; 32]) -> bool {
    hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, key), data, tag).is_ok()
}

/// The kernels in use, as `purpose:kernels`. Each list begins with the kernel for one stream, and ends with that for 32.
pub fn kernel_names() -> [String; 3] {
    let list = |purpose: &str, best: &dyn Fn(usize) -> Option<&'static str>| {
        let mut names: Vec<&str> = (1..=32)
            .map(|streams| best(streams).unwrap_or("separate"))
            .collect();
        names.dedup();
        format!("{purpose}:{}", names.join("/"))
    };
    [
        list("md5", &|streams| {
            Some(cheapest(&KERNELS.md5, streams)?.0.name)
        }),
        list("sha256", &|streams| {
            Some(cheapest(&KERNELS.sha256, streams)?.0.name)
        }),
        list("md5+sha256", &|streams| {
            Some(pairs::best(&KERNELS, streams, streams)?.name)
        }),
    ]
}

#[cfg(test)]
mod tests;
