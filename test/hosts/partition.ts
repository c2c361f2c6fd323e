/**
 * A network that falls into two: hosts of different sides do not hear each other, and all of them still hear host A.
 */
import type { Host } from './network.ts'

type Sides = readonly [readonly Host[], readonly Host[]]

/** Packets between the sides are lost without an answer, in both directions. */
export const cut = (sides: Sides): Promise<void> => drop(sides, '-A', 'both')

export const heal = (sides: Sides): Promise<void> => drop(sides, '-D', 'both')

/** Only the packets from the second side to the first one are lost. */
export const deafen = (sides: Sides): Promise<void> => drop(sides, '-A', 'one')

export const undeafen = (sides: Sides): Promise<void> => drop(sides, '-D', 'one')

async function drop([left, right]: Sides, rule: '-A' | '-D', directions: 'one' | 'both'): Promise<void> {
  await Promise.all([...between(left, right), ...(directions === 'both' ? between(right, left) : [])])

  function between(hosts: readonly Host[], others: readonly Host[]): Promise<void>[] {
    return hosts.map(async ({ namespace }) => {
      // one after the other: iptables locks its table
      for (const { address } of others)
        await namespace.run('iptables', ['-w', rule, 'INPUT', '-s', address, '-j', 'DROP'])
    })
  }
}
