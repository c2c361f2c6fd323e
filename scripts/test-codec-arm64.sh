#!/usr/bin/env bash
# `npm run test:codec-arm64 [-- NAME]`: builds native/codec for arm64, runs its tests in QEMU, and then clippy.
# `npm run test:codec-arm64 -- --count`: counts the instructions per byte of each kernel. QEMU cannot measure speed.
set -euo pipefail
cd "$(dirname "$0")/../native"

target=aarch64-unknown-linux-gnu
options=(--locked --package anvil-codec --target "$target")
# The folder has the C library of the cross compiler.
qemu='qemu-aarch64 -L /usr/aarch64-linux-gnu'
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=$qemu

missing() {
  echo "$1 is missing. Install it: $2" >&2
  exit 1
}

# Prints how many instructions the example runs with these arguments. QEMU logs one line for each.
instructions() {
  # QEMU 8.1 renamed the option.
  local option=-singlestep
  if [[ $(qemu-aarch64 -h) == *-one-insn-per-tb* ]]; then option=-one-insn-per-tb; fi
  CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER="$qemu $option -d exec,nochain -D /dev/stdout" example "$@" | grep -c '^Trace'
}

example() {
  cargo run --quiet --release "${options[@]}" --example instructions -- "$@"
}

count() {
  local listed bytes cases case once twice
  listed=$(example)
  read -r bytes cases <<<"$listed"
  for case in $cases; do
    once=$(instructions "$case" 1)
    twice=$(instructions "$case" 2)
    awk "BEGIN { printf \"%-20s %5.2f instructions per byte\n\", \"$case\", ($twice - $once) / $bytes }"
  done
}

command -v cargo >/dev/null || missing Rust 'https://rustup.rs'
command -v qemu-aarch64 >/dev/null || missing QEMU 'apt-get install -y qemu-user'
command -v aarch64-linux-gnu-gcc >/dev/null || missing 'The cross compiler' 'apt-get install -y gcc-aarch64-linux-gnu'
[ -d "$(rustc --print target-libdir --target "$target")" ] || missing "Rust's library for arm64" "rustup target add $target"

if [ "${1-}" = --count ]; then
  count
else
  cargo test "${options[@]}" "$@"
  # The stage `rust` of `npm test` does not see the code that is compiled only for arm64.
  if [ $# -eq 0 ]; then cargo clippy "${options[@]}" --all-targets -- -D warnings; fi
fi
