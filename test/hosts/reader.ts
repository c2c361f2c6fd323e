/** Runs the `anvil` commands of a block of the documentation where a node runs, also in a container. */
import { type Block, commandsOf } from '../support/console/pages.ts'
import type { AnvilNode } from './anvil-node.ts'
import type { Outcome } from './commands.ts'

/** The words after `anvil` of each command in the block. */
export const argumentsOf = ({ text }: Block): string[][] =>
  commandsOf(text).flatMap((line) => {
    const [, words] = /^(?:npx )?anvil (.*?)\s*(?:#.*)?$/.exec(line) ?? []
    return words === undefined ? [] : [words.split(' ')]
  })

/** Runs the first command of the block, with the variables that the block exports. */
export function follow(node: AnvilNode, block: Block, standIns: Record<string, string> = {}): Promise<Outcome> {
  const text = Object.entries(standIns).reduce((all, [there, here]) => all.replaceAll(there, here), block.text)
  const env = Object.fromEntries(
    [...text.matchAll(/^export (\w+)='(.*)'$/gm)].map(([, name, value]) => [name!, value!]),
  )
  return node.anvilWith(env, ...argumentsOf({ ...block, text })[0]!)
}
