/** The folders of a stopped node as one small file. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { NodeProcess } from '../support/node-process.ts'

/** The settings of the node that wrote a store, and of the one that opens it. */
export const STORE_OPTIONS = {
  drives: 6,
  env: { ANVIL_NOTIFY_TARGETS: 'hook=http://127.0.0.1:1', ANVIL_OIDC_ISSUERS: 'https://id.example.org' },
}

const LARGEST_BYTES = 2 ** 30

export function pack(node: NodeProcess, file: string): void {
  const folders = [node.stateDir, ...node.drives].map((folder) => basename(folder))
  const options = [
    '--sparse',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--exclude=*.sock',
    '--exclude=postmaster.opts',
    '--exclude=postgres*.log',
  ]
  const tar = execFileSync('tar', ['-c', ...options, '-C', node.dir, ...folders], { maxBuffer: LARGEST_BYTES })
  // The window is large enough to see that the databases of Postgres are nearly copies of each other.
  const params = {
    [constants.ZSTD_c_compressionLevel]: 19,
    [constants.ZSTD_c_windowLog]: 27,
    [constants.ZSTD_c_enableLongDistanceMatching]: 1,
  }
  writeFileSync(file, zstdCompressSync(tar, { params }))
}

export function unpack(file: string, node: NodeProcess): void {
  execFileSync('tar', ['-x', '--no-same-owner', '-p', '-C', node.dir], {
    input: zstdDecompressSync(readFileSync(file)),
  })
}
