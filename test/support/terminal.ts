/** Runs commands in a pseudo-terminal, which script(1) makes. */
import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { isInstalled } from '../hosts/commands.ts'

/** The reason to skip a test that needs a terminal. false: script(1) is installed, so the test can run */
export const withoutTerminal = isInstalled('script') ? false : 'script (util-linux) is not installed'

export class Terminal {
  /** Everything that the terminal was sent, with its control sequences. */
  output = ''
  /** The exit code of the command. */
  readonly ended: Promise<number | null>
  readonly #script: ChildProcessByStdio<Writable, Readable, null>

  /** @param command a line for sh */
  constructor(command: string, { cwd, env }: { cwd: string; env: NodeJS.ProcessEnv }) {
    this.#script = spawn('script', ['-qefc', command, '/dev/null'], {
      cwd,
      env: { TERM: 'xterm', ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#script.stdout.setEncoding('utf8').on('data', (text: string) => void (this.output += text))
    this.ended = once(this.#script, 'close').then(([code]) => code as number | null)
  }

  type(text: string): void {
    this.#script.stdin.write(text)
  }

  /** This also ends the command, because its terminal is gone. */
  kill(): void {
    this.#script.kill()
  }
}
