/** Real message brokers for tests. `npm run test:install` brings them. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { until } from './until.ts'

const CACHE = fileURLToPath(new URL('../../.cache', import.meta.url))
const NATS = join(CACHE, 'nats', 'nats-server')
const KAFKA = join(CACHE, 'kafka', 'libs')

/** Why the broker cannot run here; false: it can. For the option `skip` of a test. */
export const withoutNats = existsSync(NATS) ? false : `there is no ${NATS} (npm run test:install)`
export const withoutKafka = existsSync(KAFKA) ? false : `there is no ${KAFKA} (npm run test:install)`

/** Both brokers ask for it. */
export const LOGIN = { username: 'anvil', password: 'p@ss/word' }
/** Kafka knows this user only with SCRAM-SHA-256. */
export const LOGIN_256 = { username: 'other', password: 'word' }

export class Broker {
  readonly port: number
  readonly #command: readonly [string, ...string[]]
  #process: ChildProcess | null = null

  private constructor(port: number, command: readonly [string, ...string[]]) {
    this.port = port
    this.#command = command
  }

  static nats(port: number, folder: string): Broker {
    return new Broker(port, [
      NATS,
      '-a',
      '127.0.0.1',
      '-p',
      String(port),
      '-js',
      '-sd',
      folder,
      '--user',
      LOGIN.username,
      '--pass',
      LOGIN.password,
    ])
  }

  /** One broker, which is its own controller. */
  static kafka(port: number, controllerPort: number, folder: string): Broker {
    const settings = join(folder, 'server.properties')
    const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${LOGIN.username}" password="${LOGIN.password}";`
    writeFileSync(
      settings,
      Object.entries({
        'process.roles': 'broker,controller',
        'node.id': 1,
        'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
        'controller.listener.names': 'CONTROLLER',
        listeners: `SASL_PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
        'log.dirs': join(folder, 'data'),
        'offsets.topic.replication.factor': 1,
        'offsets.topic.num.partitions': 1,
        'group.initial.rebalance.delay.ms': 0,
        'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT',
        'security.inter.broker.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
        'sasl.enabled.mechanisms': 'SCRAM-SHA-512,SCRAM-SHA-256',
        'listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config': login,
        'listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config': login,
      })
        .map((pair) => pair.join('='))
        .join('\n'),
    )
    const java = ['-Xmx256m', '-cp', join(KAFKA, '*')]
    const account = `SCRAM-SHA-512=[name=${LOGIN.username},password=${LOGIN.password}]`
    const other = `SCRAM-SHA-256=[name=${LOGIN_256.username},password=${LOGIN_256.password}]`
    const format = ['format', '-t', 'MkU3OEVBNTcwNTJENDM2Qg', '-c', settings, '-S', account, '-S', other]
    execFileSync('java', [...java, 'kafka.tools.StorageTool', ...format], { stdio: 'ignore' })
    return new Broker(port, ['java', ...java, 'kafka.Kafka', settings])
  }

  async start(): Promise<void> {
    const [program, ...args] = this.#command
    this.#process = spawn(program, args, { stdio: 'ignore' })
    await until(`${program} listens`, () => answers(this.port), { timeoutMs: 120_000 })
  }

  /** kill -9. */
  async kill(): Promise<void> {
    const running = this.#process
    this.#process = null
    if (running === null || running.exitCode !== null) return
    running.kill('SIGKILL')
    await once(running, 'exit')
  }
}

async function answers(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } finally {
    socket.destroy()
  }
}
