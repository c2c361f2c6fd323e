/** Settings for the periods and delays of background work. */
import * as form from '../values.ts'
import type { ReadSetting } from '../setting.ts'

const DAY_SECS = 86_400

export function backgroundSettings(setting: ReadSetting) {
  return {
    scrubPeriodMs: setting('ANVIL_SCRUB_PERIOD_SECS', {
      group: 'Background work',
      shared: true,
      meaning: 'Within this time, Anvil reads and verifies every stored byte once, and looks for missing shards.',
      shown: '1209600 (14 days)',
      read: (text) => form.seconds(text, 60, 366 * DAY_SECS),
      unset: 14 * DAY_SECS * 1000,
    }),
    repairDelayMs: setting('ANVIL_REPAIR_DELAY_SECS', {
      group: 'Background work',
      shared: true,
      meaning: 'How long a node or drive must be gone before its data is rebuilt on the others.',
      shown: '900 (15 minutes)',
      read: (text) => form.seconds(text, 1, 30 * DAY_SECS),
      unset: 900_000,
    }),
    rebalanceAt: setting('ANVIL_REBALANCE_PERCENT', {
      group: 'Background work',
      shared: true,
      meaning:
        'When the fullest and the emptiest drive are further apart than this part of their size, ' +
        'data moves until all are equally full ([drives](../operate/drives.md)). 0: ' +
        'only when you run `anvil admin rebalance`.',
      shown: '20',
      read: form.percent,
      unset: 0.2,
    }),
    lifecycleDayMs: setting('ANVIL_LIFECYCLE_DAY_SECS', {
      group: 'Background work',
      shared: true,
      meaning:
        'How long a day of lifecycle rules ([lifecycle](../use/lifecycle.md)) and ' +
        '[inventories](../use/inventories.md) is. Shorten it only to test rules: ' +
        'data is deleted that much earlier.',
      shown: '86400 (1 day)',
      read: (text) => form.seconds(text, 1, DAY_SECS),
      unset: DAY_SECS * 1000,
    }),
    accessLogIntervalMs: setting('ANVIL_ACCESS_LOG_SECS', {
      group: 'Background work',
      shared: true,
      meaning: 'How often each node writes the access logs of buckets ([access logs](../use/access-logs.md)).',
      shown: '300 (5 minutes)',
      read: (text) => form.seconds(text, 1, DAY_SECS),
      unset: 300_000,
    }),
    orphanAgeMs: setting('ANVIL_ORPHAN_AGE_SECS', {
      group: 'Background work',
      shared: true,
      meaning: 'Anvil looks for shards of unfinished writes only among those that are older than this.',
      shown: '3600 (1 hour)',
      read: (text) => form.seconds(text, 1, 30 * DAY_SECS),
      unset: 3_600_000,
    }),
  }
}
