/** Runs the commands of `mc` for data against both servers. */
import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { differencesOf, type Outcome } from './outcomes.ts'
import { mcEnvironment, type Pair, type Server } from './pair.ts'

const policyOf = (Action: string[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource: ['arn:aws:s3:::*'] }] })

const FILES = {
  'in/a.txt': 'one\ntwo\n',
  'in/dir/b.csv': '1,2\n',
  'in/dir/ü +&.txt': 'odd',
  'reads.json': policyOf(['s3:GetObject', 's3:GetBucketLocation', 's3:ListBucket']),
  'cors.xml':
    '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>',
}

/** Lines for the shell. `mc` prints JSON, and `ann` and `job` are the aliases of a user and of its service account. */
const COMMANDS = `
mc mb s/mcb
mc mb s/mcb
mc mb --ignore-existing s/mcb
mc mb --with-lock s/mcb-locked
mc cp --attr By=Ann --tags k=v in/a.txt s/mcb/a.txt
mc cp --checksum CRC32C in/a.txt s/mcb/summed
mc cp --enc-s3 s/mcb/secret in/a.txt s/mcb/secret
mc cp s/mcb/a.txt s/mcb/copy
mc mv s/mcb/copy s/mcb/moved
mc put in/a.txt s/mcb/put
mc get s/mcb/put got
mc pipe s/mcb/piped < in/a.txt
mc cat s/mcb/a.txt
mc cat --offset 4 s/mcb/a.txt
mc cat s/mcb/missing
mc head -n 1 s/mcb/a.txt
mc stat s/mcb/a.txt
mc stat s/mcb/summed
mc stat s/mcb/secret
mc mirror in s/mcb/tree | sort
mc mirror --remove --overwrite in/dir s/mcb/tree | sort
mc diff in/dir s/mcb/tree
mc ls s/mcb
mc ls --recursive --summarize s/mcb/tree
mc ls --incomplete s/mcb
python3 -m zipfile -c a.zip in && mc cp a.zip s/mcb/a.zip > /dev/null
mc ls --zip s/mcb/a.zip/
mc cat --zip s/mcb/a.zip/in/a.txt
mc rm s/mcb/a.zip
mc tree --files s/mcb/tree
mc du s/mcb
mc find s/mcb --name '*.csv'
mc find s/mcb --tags k=v
mc find s/mcb --metadata X-Amz-Meta-By=Ann
mc sql --query 'select * from S3Object' s/mcb/tree/b.csv
mc od if=in/a.txt of=s/mcb/od size=4B parts=1 > /dev/null
mc tag set s/mcb/a.txt 'a=b&c=d'
mc tag list s/mcb/a.txt
mc tag remove s/mcb/a.txt
mc tag list s/mcb
mc tag set s/mcb team=a
mc tag list s/mcb
curl -s "$(mc share download s/mcb/a.txt | sed 's/.*"share":"//; s/".*//; s/\\\\u0026/\\&/g')"
eval "$(mc share upload s/mcb/shared | sed 's/.*"share":"//; s/".*//; s/<FILE>/got/') -sf" && mc cat s/mcb/shared
mc anonymous get s/mcb
mc anonymous set download s/mcb/tree
mc anonymous list s/mcb
mc anonymous set upload s/mcb
mc anonymous get s/mcb
mc anonymous set public s/mcb
mc anonymous get s/mcb
mc anonymous set none s/mcb
mc cors set s/mcb cors.xml
mc encrypt set sse-s3 s/mcb
mc encrypt info s/mcb
mc encrypt clear s/mcb
mc event list s/mcb
mc replicate list s/mcb
mc ilm rule add --prefix logs/ --expire-days 3 s/mcb > /dev/null
mc ilm rule add --tags a=b --size-gt 1MiB --expire-days 3 s/mcb > /dev/null
mc ilm rule add --noncurrent-expire-days 2 --noncurrent-expire-newer 1 --expire-delete-marker s/mcb > /dev/null
mc ilm rule export s/mcb | sed -E 's/"ID":"[a-z0-9]+",//g'
mc ilm rule rm --all --force s/mcb
mc quota set s/mcb --size 1GiB
mc quota info s/mcb
mc quota clear s/mcb
mc admin user add s ann secret-of-ann
mc admin policy attach s readwrite --user ann
mc admin user svcacct add s ann --access-key job --secret-key secret-of-job --policy reads.json --expiry $(date -I -d +9days)
mc admin user svcacct info s job
mc cat job/mcb/a.txt
mc cp in/a.txt job/mcb/by-job
mc admin user svcacct disable s job
mc cat job/mcb/a.txt
mc admin user svcacct add ann ann --access-key own --secret-key secret-of-own
mc version enable s/mcb
mc version info s/mcb
mc cp in/dir/b.csv s/mcb/a.txt
mc rm s/mcb/a.txt
mc ls --versions s/mcb/a.txt
mc undo s/mcb/a.txt
mc cat s/mcb/a.txt
mc rm --non-current --versions --recursive --force s/mcb/a.txt
mc version enable --excluded-prefixes tmp/ s/mcb
mc version suspend s/mcb
mc retention set --default governance 1d s/mcb-locked
mc retention info --default s/mcb-locked
mc cp in/a.txt s/mcb-locked/kept
mc retention info s/mcb-locked/kept
mc legalhold set s/mcb-locked/kept
mc legalhold info s/mcb-locked/kept
mc rm --versions --force --bypass s/mcb-locked/kept
mc legalhold clear s/mcb-locked/kept
mc retention clear s/mcb-locked/kept
mc rm --versions --force s/mcb-locked/kept
mc rm --recursive --force s/mcb/tree
mc rb s/mcb
mc rb --force s/mcb
mc ls s/mcb
`
  .trim()
  .split('\n')

export async function compareMc(pair: Pair): Promise<string[]> {
  return differencesOf('shell', ...(await pair.both(outcomesOf)))
}

async function outcomesOf(server: Server): Promise<Outcome[]> {
  const cwd = join(server.dir, 'files')
  await mkdir(join(cwd, 'in/dir'), { recursive: true })
  for (const [name, text] of Object.entries(FILES)) await writeFile(join(cwd, name), text)
  const env = { ...mcEnvironment(server, 'ann', 'job'), MC_JSON: 'true' }
  const outcomes: Outcome[] = []
  for (const name of COMMANDS) {
    const [error, printed] = await new Promise<[Error | null, string]>((resolve) => {
      execFile('bash', ['-o', 'pipefail', '-c', name], { cwd, env, timeout: 120_000 }, (error, stdout) =>
        resolve([error, stdout]),
      )
    })
    const lines = printed.replaceAll(server.dir, '').split('\n')
    const value = lines.map((line): unknown => (/^\{.*\}$/.test(line) ? JSON.parse(line) : line))
    // mc sql reports a failure with the exit code 0.
    const isDone = error === null && !printed.includes('"status":"error"')
    outcomes.push(isDone ? { name, value } : { name, error: /"Code":"(\w+)"/.exec(printed)?.[1] ?? 'failure' })
  }
  return outcomes
}
