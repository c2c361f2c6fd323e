/** Hides features of an x64 processor from programs, so that this machine stands in for an older one. */

/** Bits of ECX:EBX of CPUID leaf 7, as OPENSSL_ia32cap takes them, and the names that Go's runtime knows. */
const FEATURES = {
  sha: { bits: [29], go: ['sha'] },
  // GFNI, VAES and VPCLMULQDQ came together.
  gfni: { bits: [40, 41, 42], go: [] },
  avx512: { bits: [16, 17, 21, 30, 31], go: ['avx512f', 'avx512bw', 'avx512vl'] },
}

/**
 * The variables that hide the features from Anvil, OpenSSL, aws-lc and Go's standard library.
 * @param mask names of features, separated by commas
 * @throws Error for an unknown name
 */
export function maskEnvironment(mask: string): Record<string, string> {
  if (mask === '') return {}
  if (process.arch !== 'x64') throw new Error('features can be masked only on x64')
  const features = mask.split(',').map((name) => {
    if (!Object.hasOwn(FEATURES, name))
      throw new Error(`a mask takes ${Object.keys(FEATURES).join(', ')}; not "${name}"`)
    return FEATURES[name as keyof typeof FEATURES]
  })
  const word = features.flatMap(({ bits }) => bits).reduce((all, bit) => all | (1n << BigInt(bit)), 0n)
  return {
    OPENSSL_ia32cap: `~0x0:~0x${word.toString(16)}`,
    GODEBUG: features.flatMap(({ go }) => go.map((name) => `cpu.${name}=off`)).join(),
  }
}

/** What all servers of this benchmark get in their environment. */
export const serverMask: Record<string, string> = {}
