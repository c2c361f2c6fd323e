/** Runs a program a second time, inside a network of its own: in host A's, which the program joins more hosts to. */
import { once } from 'node:events'
import { removeLeftNamespaces } from './namespaces.ts'
import { makeHostA } from './network.ts'

const OWNER = 'ANVIL_TEST_NETWORK_OWNER'

/** In the second run: pid of the first one, which removes the network. */
export const owner: number | null = process.env[OWNER] === undefined ? null : Number(process.env[OWNER])

/** @param program file of this process, with whose arguments it is started again @returns its exit code */
export async function restartOnHostA(program: string): Promise<number> {
  await removeLeftNamespaces(process.pid)
  try {
    const { namespace } = await makeHostA(process.pid)
    const child = namespace.spawn(process.execPath, [program, ...process.argv.slice(2)], {
      stdio: 'inherit',
      env: { ...process.env, [OWNER]: String(process.pid) },
    })
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => void child.kill('SIGTERM'))
    const [code] = (await once(child, 'exit')) as [number | null]
    return code ?? 1
  } finally {
    await removeLeftNamespaces(process.pid)
  }
}
