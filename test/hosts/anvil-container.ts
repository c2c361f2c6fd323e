/** A node in a container of the built image, in its host's network: `podman run --network=ns:…`. */
import type { AnvilNode, NodeSettings } from './anvil-node.ts'
import type { Outcome } from './commands.ts'
import { EARLIER_IMAGE, IMAGE } from './image.ts'
import { containerPrefix, podman, podmanOutcome } from './podman.ts'

const STOP_TIMEOUT_SECONDS = 60
/** Limits that hold on machines whose own are lower than those of an engine's default. */
export const LIMITS = ['nofile=20000:20000', 'nproc=32768:32768']

/** The restrictions of the compose files. */
const CONFINED = [
  '--cap-drop=ALL',
  '--security-opt=no-new-privileges',
  '--read-only',
  '--read-only-tmpfs=false',
  '--tmpfs=/tmp',
]

/** The embedded Postgres lets only the container's own user in. */
const COUNT_ROWS = `
  import { withClient } from '/opt/anvil/src/main/postgres/connection.ts'
  import { EMBEDDED_DATABASES, embeddedClientConfig } from '/opt/anvil/src/main/postgres/embedded/supervisor.ts'
  const config = embeddedClientConfig('/state', EMBEDDED_DATABASES.regional)
  console.log(String((await withClient(config, (client) => client.query(process.argv[1]))).rowCount))`

export class AnvilContainer implements AnvilNode {
  readonly settings: NodeSettings
  readonly container: string

  /** @param owner pid of the process that removes containers and volumes at the end */
  constructor(settings: NodeSettings, owner: number) {
    this.settings = settings
    this.container = `${containerPrefix(owner)}${settings.name}`
  }

  get name(): string {
    return this.settings.name
  }

  get host(): NodeSettings['host'] {
    return this.settings.host
  }

  /** A new container each time, as `docker compose up` after a change; an earlier one's named volumes stay. */
  async launch(): Promise<void> {
    await this.remove()
    const { namespace, env, args, user, checkout } = this.settings
    await podman([
      'run',
      '--detach',
      '--name',
      this.container,
      `--network=ns:${namespace.path}`,
      ...LIMITS.flatMap((limit) => ['--ulimit', limit]),
      ...CONFINED,
      ...Object.entries(env).flatMap(([name, value]) => ['--env', `${name}=${value}`]),
      ...this.#volumes.flatMap(([volume, folder]) => ['--volume', `${volume}:${folder}`]),
      // With `--passwd=false`, a user id without a name stays without one, as in Docker. Podman would otherwise add a
      // name.
      ...(user === undefined ? [] : ['--user', String(user), '--passwd=false']),
      checkout === undefined ? IMAGE : EARLIER_IMAGE,
      ...args,
    ])
  }

  /** The same container again: `docker restart`. */
  async startAgain(): Promise<void> {
    await podman(['start', this.container])
  }

  async stop(): Promise<number | null> {
    const began = performance.now()
    await podman(['stop', '--time', String(STOP_TIMEOUT_SECONDS), this.container])
    if (performance.now() - began > STOP_TIMEOUT_SECONDS * 1000)
      throw new Error(`${this.name} did not stop within ${STOP_TIMEOUT_SECONDS} s of SIGTERM`)
    return Number(await this.#inspect('{{.State.ExitCode}}'))
  }

  async kill(): Promise<void> {
    await podman(['kill', '--signal', 'KILL', this.container])
    await podman(['wait', this.container])
  }

  async running(): Promise<boolean> {
    return (await this.#inspect('{{.State.Running}}')) === 'true'
  }

  /** What the image's health check says, as an engine runs it: exit code 0 when it is well. */
  async health(): Promise<Outcome> {
    return podmanOutcome(['healthcheck', 'run', this.container])
  }

  anvil(...args: string[]): Promise<Outcome> {
    return this.exec('anvil', ...args)
  }

  anvilWith(env: Record<string, string>, ...args: string[]): Promise<Outcome> {
    const variables = Object.entries(env).flatMap(([name, value]) => ['--env', `${name}=${value}`])
    return podmanOutcome(['exec', ...variables, this.container, 'anvil', ...args])
  }

  async countRows(query: string): Promise<number> {
    return Number(await podman(['exec', this.container, 'node', '--input-type=module', '--eval', COUNT_ROWS, query]))
  }

  exec(...command: string[]): Promise<Outcome> {
    return podmanOutcome(['exec', this.container, ...command])
  }

  async log(): Promise<string> {
    const { stdout, stderr } = await podmanOutcome(['logs', this.container])
    return stdout + stderr
  }

  /** The container without its named volumes. */
  async remove(): Promise<void> {
    await podman(['rm', '--force', '--volumes', '--ignore', this.container])
  }

  async dispose(): Promise<void> {
    await this.remove()
    for (const [volume] of this.#volumes) await podman(['volume', 'rm', '--force', volume])
  }

  get #volumes(): [name: string, folder: string][] {
    return (this.settings.volumes ?? []).map((folder) => [`${this.container}${folder.replaceAll('/', '-')}`, folder])
  }

  async #inspect(format: string): Promise<string> {
    return (await podman(['inspect', '--format', format, this.container])).trim()
  }
}
