//! Which instructions the kernels may use on x86-64.
//!
//! OpenSSL and aws-lc ignore the features that the variable `OPENSSL_ia32cap` masks. The kernels of this crate do the same,
//! so that one machine can stand in for an older processor in a benchmark.

use std::sync::LazyLock;

/// The value is the feature's bit in the second word of `OPENSSL_ia32cap`, which is ECX:EBX of CPUID leaf 7.
#[derive(Clone, Copy)]
pub(crate) enum Feature {
    Bmi1 = 3,
    Avx2 = 5,
    Bmi2 = 8,
    Avx512f = 16,
    Sha = 29,
    Avx512bw = 30,
    Avx512vl = 31,
    Gfni = 40,
}

/// Whether the processor has all these features, and none of them is masked.
pub(crate) fn has(features: &[Feature]) -> bool {
    static MASKED: LazyLock<u64> = LazyLock::new(|| {
        let setting = std::env::var("OPENSSL_ia32cap").unwrap_or_default();
        masked_bits(&setting).unwrap_or(0)
    });
    let is_usable =
        |feature: &Feature| is_detected(*feature) && *MASKED >> *feature as u32 & 1 == 0;
    features.iter().all(is_usable)
}

fn is_detected(feature: Feature) -> bool {
    match feature {
        Feature::Bmi1 => is_x86_feature_detected!("bmi1"),
        Feature::Avx2 => is_x86_feature_detected!("avx2"),
        Feature::Bmi2 => is_x86_feature_detected!("bmi2"),
        Feature::Avx512f => is_x86_feature_detected!("avx512f"),
        Feature::Sha => is_x86_feature_detected!("sha"),
        Feature::Avx512bw => is_x86_feature_detected!("avx512bw"),
        Feature::Avx512vl => is_x86_feature_detected!("avx512vl"),
        Feature::Gfni => is_x86_feature_detected!("gfni"),
    }
}

/// Reads only the form `…:~0xMASK`, which takes features away.
fn masked_bits(setting: &str) -> Option<u64> {
    let digits = setting.split(':').nth(1)?.strip_prefix("~0x")?;
    u64::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_mask_in_the_second_word_counts() {
        assert_eq!(masked_bits(":~0x20000000"), Some(1 << Feature::Sha as u32));
        assert_eq!(
            masked_bits("~0x0:~0x20:~0x1"),
            Some(1 << Feature::Avx2 as u32)
        );
        for other in ["", "~0x20", ":0x20", ":|0x20", ":~0x", ":~0xg"] {
            assert_eq!(masked_bits(other), None);
        }
    }
}
