/** The examples in the help of the operators' commands. The file commands have their examples in files/commands.ts. */
import type { Command } from 'commander'

const EXAMPLES: Record<string, string[]> = {
  'admin migrate': [''],
  'admin apply': ['provision.yaml --dry-run', 'provision.yaml'],
  'admin regions create': ['--name eu-west --endpoint https://eu.s3.example.org'],
  'admin regions set-endpoint': ['--name eu-west --endpoint https://eu.s3.example.org'],
  'admin regions list': ['', '--json'],
  'admin app set-rate-limit': ['--app backup --requests 200 --bytes 50MB', '--app backup --none'],
  'admin audit': ['', '--since 30d --tenant research'],
  'admin tenant create': ['--name research'],
  'admin tenant list': ['', '--json'],
  'admin tenant set-quota': ['--name research --size 10TB', '--name research --none'],
  'admin tenant delete': ['--name research'],
  'admin app create': ['--name website', '--name website --tenant research --json'],
  'admin app list': ['', '--tenant research'],
  'admin app rotate-secret': ['--app website', '--app website --tenant research'],
  'admin app drop-old-secret': ['--app website'],
  'admin app disable': ['--app website'],
  'admin app enable': ['--app website'],
  'admin app delete': ['--app website'],
  'admin policy grant': [
    '--app website --action s3:GetObject --resource "photos/*"',
    '--app website --tenant research --action "*" --resource "*"',
  ],
  'admin policy revoke': ['--app website --action s3:GetObject --resource "photos/*"'],
  'admin policy list': ['--app website'],
  'admin bucket list': ['', '--tenant research --json'],
  'admin bucket set-public-access': ['--bucket photos --allow', '--bucket photos --deny'],
  'admin bucket delete-policy': ['--bucket photos'],
  'admin bucket set-default-encryption': ['--bucket photos --on'],
  'admin bucket set-quota': ['--bucket photos --size 2TB --objects 10000000'],
  'admin bucket set-storage-class': ['--bucket backups --class STANDARD_IA'],
  'admin bucket import': [
    'photos --from https://minio.example.org:9000 --access-key AKIA…',
    'photos --from https://minio.example.org:9000 --access-key AKIA… --write-back',
    'photos --rate 50MB/s',
    'photos --cancel',
  ],
  'admin bucket import-report': ['photos', 'photos --json'],
  'admin bucket imports': ['', '--json'],
  'admin bucket add-destination': [
    'photos --to https://s3.berlin.example.org --access-key AKIA…',
    'photos --name archive --bucket old-photos --to https://s3.eu-central-1.amazonaws.com --region ' +
      'eu-central-1 --access-key AKIA…',
  ],
  'admin bucket remove-destination': ['photos --name archive'],
  'admin bucket replication': ['', '--json'],
  'admin kms-key create': ['--name payroll', '--name payroll --tenant research'],
  'admin kms-key rotate': ['--name payroll'],
  'admin kms-key disable': ['--name payroll'],
  'admin kms-key enable': ['--name payroll'],
  'admin kms-key list': ['', '--tenant research'],
  'admin secrets rewrap': [''],
  'admin secrets show': [''],
  'admin secrets set': ['JWT_SECRET'],
  'admin metadata hand-over': ['', '--to 12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'],
  'admin metadata move': ['', '--cancel'],
  'admin metadata resume': ['--missing-hosts-are-off'],
  'cluster invite': ['', '--uses 3 --valid 30m'],
  'admin drive add': ['/mnt/g'],
  'admin drive remove': ['/mnt/g'],
  'admin drive list': ['', '--json'],
  'admin drive replace': ['/mnt/c'],
  'admin drive set-kind': ['ssd /mnt/a host2:/mnt/a'],
  'admin class list': ['', '--json'],
  'admin class set': ['STANDARD --code 8+3', 'STANDARD_IA --kind hdd --code 8+3 --small-on-ssd', 'STANDARD --rewrite'],
  'admin class remove': ['STANDARD_IA'],
  'admin plan': ['', '--hosts 12 --drives 24 --size 20TB'],
  'admin drain drive': ['/mnt/c', '/mnt/c --cancel'],
  'admin drain node': ['host3 --no-wait'],
  'admin rebalance': ['', '--rate 100MiB --no-wait'],
  'admin fsck': ['', '--bucket photos --deep', '--report --json'],
  'admin metadata export': ['--to metadata.anvil', '--keep 7d --to - | zstd > metadata.zst'],
  'admin metadata import': ['--from metadata.anvil'],
  'admin metadata store-export': [''],
  'admin metadata restore': ['', '--to 2026-03-01T12:00:00Z'],
  'admin metadata add-database': ['postgres://anvil:secret@db2.example.org/anvil'],
  'admin metadata set-database-url': ['1 postgres://anvil:secret@db3.example.org/anvil'],
  'admin metadata move-bucket': ['photos --to 1'],
  'admin metadata databases': ['', '--json'],
  'admin recovery-kit': ['> recovery-kit.txt'],
  'admin invitation list': [''],
  'admin invitation revoke': ['3f9c01d27ab4', '--all'],
  'admin node list': ['', '--json'],
  'admin node maintenance': ['host3 --for 2h', 'host3 --end'],
  'admin node remove': ['host3'],
  'admin repair rate': ['100MiB', '20MiB --from 08:00 --to 18:00'],
  'admin repair now': [''],
  'admin status': ['', '--json'],
  'admin background': ['', '--run'],
  'admin scrub': [''],
  'admin removal confirm': [''],
  bench: [
    '',
    '--operations put --sizes 4KiB,1MiB --connections 128 --seconds 30',
    '--nodes http://10.0.0.2:9000,http://10.0.0.3:9000 --json',
  ],
  tune: ['', '--workers 4,8,12 --gateway-threads 2,4 --sizes 1MiB', '--dir /mnt/scratch --json'],
  'cluster status': ['', '--watch', '--host http://10.0.0.2:50051'],
  'cluster may-stop': ['', 'host3 --wait 10m'],
  'cluster trace': ['', '--bucket photos --errors', '--slower-than 200ms --json'],
  'cluster report': ['', 'report.json --host http://10.0.0.2:50051'],
  'cluster events': ['--since 7d', '--follow --json'],
}

/**
 * Adds the examples in EXAMPLES to the help text of every subcommand of `command`.
 * @returns the names of the commands without an example
 */
export function addExamples(command: Command, path = ''): string[] {
  if (command.commands.length > 0)
    return command.commands.flatMap((one) => addExamples(one, `${path} ${one.name()}`.trim()))
  const lines = EXAMPLES[path]
  if (lines === undefined) return [path]
  command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  anvil ${path} ${line}`.trimEnd()).join('\n')}`)
  return []
}
