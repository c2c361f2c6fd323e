/** Text that people have written is decoded in one place, which knows the BOM and UTF-16: src/shared/text-file.ts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { handWritten } from './sources.ts'

const READER =
  /(?<![.\w])readFile(Sync)?\((?!chunk)|\bfs\.readFile|new TextDecoder|stdin\.setEncoding|(?<![.\w])body\.toString\(\)|readDocument\(\)\)\.toString/

/** The files that read or decode by themselves, by the reason why they may. */
const OWN_READERS: Record<string, string[]> = {
  'the one place, and readers that hand their bytes to it': [
    'shared/text-file.ts',
    'shared/tls/pem-files.ts',
    'main/secrets/private-file.ts',
  ],
  'the data of objects, which is never changed': ['main/cli/files/upload.ts'],
  'protocols that fix the encoding': [
    'main/cluster/calls.ts',
    'main/cluster/gossip/wire.ts',
    'main/gateway/http/form.ts',
    'main/gateway/iam/index.ts',
    'main/s3/percent.ts',
  ],
  'files of the system': [
    'main/cli/running-node.ts',
    'main/cluster/drives/drive-kind.ts',
    'main/config/commit.ts',
    'main/config/platform.ts',
    'main/gateway/http/connections.ts',
    'main/node/host-checks.ts',
    'main/node/snapshots/earlier-processes.ts',
    'main/node/task-limit.ts',
    'main/observability/thread-cpu.ts',
    'main/postgres/embedded/account.ts',
    'main/postgres/embedded/unfinished-folders.ts',
  ],
  'files that Anvil or Postgres has written': [
    'main/admin/host-drives.ts',
    'main/api/files.ts',
    'main/gateway/http/load-uws.ts',
    'main/metadata/commit/sql.ts',
    'main/mirror/place/handover.ts',
    'main/mirror/standby/standby-server.ts',
    'main/mirror/standby/standbys.ts',
    'main/node/version.ts',
    'main/postgres/embedded/data-folder.ts',
    'main/postgres/embedded/installation.ts',
    'main/postgres/embedded/major-version.ts',
    'main/postgres/embedded/postmaster.ts',
    'main/postgres/embedded/scratch-server.ts',
    'main/postgres/embedded/state-lock.ts',
    'main/postgres/migrate.ts',
  ],
}

test('text from outside is read with src/shared/text-file.ts', () => {
  const readers = handWritten(['src/main', 'src/shared', 'src/workers'], ['.ts'])
    .filter(({ file, text }) => !file.endsWith('.test.ts') && READER.test(text))
    .map(({ file }) => file.slice('src/'.length))
  assert.deepEqual(readers.toSorted(), Object.values(OWN_READERS).flat().toSorted())
})
