import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { detectKind } from './drive-kind.ts'

/** A host with the disks sda (spinning) and nvme0n1, which have one partition each. */
function host(t: TestContext) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'anvil-kind-')))
  t.after(() => rmSync(root, { recursive: true }))
  const inFolder = (path: string) => (mkdirSync(dirname(root + path), { recursive: true }), root + path)
  const write = (path: string, text: string) => writeFileSync(inFolder(path), text)
  const link = (path: string, target: string) => symlinkSync(root + target, inFolder(path))
  write('/sys/devices/sda/queue/rotational', '1\n')
  write('/sys/devices/sda/sda1/partition', '1\n')
  write('/sys/devices/nvme0n1/queue/rotational', '0\n')
  write('/sys/devices/nvme0n1/nvme0n1p1/partition', '1\n')
  const drive = dirname(inFolder('/my disk/drive/file'))
  const device = execFileSync('stat', ['-c', '%Hd:%Ld', drive], { encoding: 'utf8' }).trim()
  return { root, drive, device, write, link }
}

for (const [target, kind] of [
  ['sda', 'hdd'],
  ['sda/sda1', 'hdd'],
  ['nvme0n1', 'ssd'],
  ['nvme0n1/nvme0n1p1', 'ssd'],
])
  test(`a folder on ${target} is on ${kind}`, async (t) => {
    const { root, drive, device, link } = host(t)
    link(`/sys/dev/block/${device}`, `/sys/devices/${target}`)
    assert.equal(await detectKind(drive, root), kind)
  })

test('without a block device of its own, the innermost mount decides', async (t) => {
  const { root, drive, write, link } = host(t)
  link('/sys/class/block/sda1', '/sys/devices/sda/sda1')
  link('/sys/class/block/nvme0n1p1', '/sys/devices/nvme0n1/nvme0n1p1')
  write('/proc/self/mounts', `/dev/nvme0n1p1 ${root}/my\\040disk btrfs rw 0 0\n/dev/sda1 / ext4 rw 0 0\n`)
  assert.equal(await detectKind(drive, root), 'ssd')
  assert.equal(await detectKind(root, root), 'hdd')
})

test('a folder about which the kernel says nothing counts as hdd', async (t) => {
  const { root, drive } = host(t)
  assert.equal(await detectKind(drive, root), 'hdd')
})
