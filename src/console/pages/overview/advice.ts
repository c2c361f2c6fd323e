export const ONE_HOST = /^all drives are on one host/

/**
 * Advice for operators. Each entry is a pattern that matches a node's warning, and a text that says what to do.
 * Warnings that already say what to do have no entry. test/tidy/advice.test.ts checks the patterns against the real
 * warnings.
 */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [ONE_HOST, 'Start a node on a second host: objects then spread over both. Until then, keep a backup elsewhere.'],
  [
    /are on one file system/,
    'Give each drive a disk of its own. Folders on one disk protect against damaged files, ' +
      'but not against the loss of the disk.',
  ],
  [/^all drives are in zone/, 'Add nodes in another zone, with ANVIL_ZONE set to its name.'],
  [
    /^new objects are kept once/,
    'Add a second drive. Anvil then protects new objects, and rewrites the existing ones automatically.',
  ],
  [/^objects in .* cannot be read now/, 'Reconnect the drives or hosts that are away. Operations shows them.'],
  [/writes are refused/, 'Add drives, or reconnect the drives that are away.'],
  [
    /can spare no shard until repaired$/,
    'Do not take any drive away before the repair has ended. Operations shows how far it is, or what it waits for.',
  ],
  [/is not re-encoded yet$/, 'This ends by itself. Operations shows the progress.'],
  [
    /^drive .* is full: |there is no room for that on drives? /,
    'Add drives, delete what is not needed, or let lifecycle rules do it.',
  ],
]

export const advise = (warning: string): string => ADVICE.find(([pattern]) => pattern.test(warning))?.[1] ?? ''
