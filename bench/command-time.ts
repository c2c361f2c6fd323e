/** Measures a command from its start to its end. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** In seconds. */
export interface CommandTime {
  wall: number
  /** User and system time of the command and of what it started. */
  cpu: number
}

export async function timeCommand(
  [command, args]: readonly [string, readonly string[]],
  env: NodeJS.ProcessEnv,
): Promise<CommandTime> {
  const child = spawn('bash', ['-c', 'TIMEFORMAT="%R %U %S"; time "$0" "$@" >/dev/null', command, ...args], {
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  let output = ''
  child.stderr.on('data', (chunk: Buffer) => void (output += chunk.toString()))
  const [code] = (await once(child, 'close')) as [number]
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}: ${output}`)
  const [wall, user, system] = output.trim().split('\n').at(-1)!.split(' ').map(Number) as [number, number, number]
  return { wall, cpu: user + system }
}
