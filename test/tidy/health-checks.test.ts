/** The manual and the alerts follow the list of health checks. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { CHECK_NAMES, kindOf } from '../../src/main/health/catalogue.ts'
import { root } from './sources.ts'

const read = (file: string): string => readFileSync(path.join(root, file), 'utf8')

test('each check has a paragraph in the manual, with its severity', () => {
  const found = [...read('docs/operate/health.md').matchAll(/^\*\*`([a-z-]+)`\*\* \((\w+)\)\. \S/gm)]
  assert.deepEqual(
    found.map(([, name, severity]) => `${name} ${severity}`).toSorted(),
    CHECK_NAMES.map((name) => `${name} ${kindOf(name).severity}`).toSorted(),
  )
})

test('each check names a command, and what the probes tell of it has no names', () => {
  for (const name of CHECK_NAMES) assert.match(kindOf(name).next, /`anvil [^`]+`/, name)
  for (const name of CHECK_NAMES) assert.doesNotMatch(kindOf(name).reason ?? '', /[/:`]/, name)
})

test('each check that changes the verdict raises exactly one alert, of the same severity', () => {
  const { groups } = parse(read('monitoring/anvil.rules.yml')) as {
    groups: { rules: { expr: string; labels: { severity: string } }[] }[]
  }
  const selects = (expr: string, labels: Record<string, string>): boolean =>
    expr.includes('anvil_health_check') &&
    [...expr.matchAll(/(\w+)(=~|!~|=)"([^"]*)"/g)].every(
      ([, label, how, pattern]) => new RegExp(`^(?:${pattern})$`).test(labels[label!]!) !== (how === '!~'),
    )
  for (const check of CHECK_NAMES) {
    const { severity } = kindOf(check)
    if (severity === 'notice') continue
    const raised = groups[0]!.rules.filter(({ expr }) => selects(expr, { check, severity }))
    assert.deepEqual(
      raised.map(({ labels }) => labels.severity),
      [severity],
      check,
    )
  }
})
