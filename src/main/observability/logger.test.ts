import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LOG_BURST_LINES, LOG_REPEAT_MS } from '../../shared/limits.ts'
import { LogLimit } from './log-limit.ts'
import { createLogger, type Logger } from './logger.ts'

function logged(write: (logger: Logger) => void): Record<string, unknown>[] {
  const lines: Record<string, unknown>[] = []
  write(createLogger('debug', { write: (line) => void lines.push(JSON.parse(line) as Record<string, unknown>) }))
  return lines
}

test('a warning that one tenant causes all the time does not flood the log, nor hide other lines', () => {
  const lines = logged((logger) => {
    for (let i = 0; i < 10_000; i++) logger.warn({ tenantId: 1 }, `an object cannot be replicated: reason ${i}`)
    logger.warn({ tenantId: 2 }, 'an object cannot be replicated: another tenant')
    logger.error({}, 'a drive has failed')
  })
  assert.ok(lines.length < 1000, `${lines.length} lines`)
  assert.deepEqual(
    lines.slice(-2).map(({ msg }) => msg),
    ['an object cannot be replicated: another tenant', 'a drive has failed'],
  )
})

test('the next line says how many were left out', () => {
  const limit = new LogLimit()
  const admitted = Array.from({ length: LOG_BURST_LINES + 5 }, () => limit.admit('again', undefined, 0))
  assert.equal(admitted.filter((leftOut) => leftOut === 0).length, LOG_BURST_LINES)
  assert.equal(limit.admit('again', undefined, LOG_REPEAT_MS), 5)
})

test('ever new messages are limited, too', () => {
  const limit = new LogLimit()
  const admitted = Array.from({ length: 5000 }, (_, i) => limit.admit(`message ${i}`, undefined, 0))
  assert.ok(admitted.filter((leftOut) => leftOut !== null).length <= 1000 + LOG_BURST_LINES)
})

test('what a client has sent brings no secret and no line end into the log', () => {
  const [line] = logged((logger) => {
    logger.debug(
      { path: '/b/k%3FX-Amz-Signature%3Dsecret', resource: '/b/k?X-Amz-Signature=secret' },
      'one\ntwo\u001b[2J',
    )
  })
  assert.doesNotMatch(JSON.stringify(line), /secret/)
  assert.equal(line!['msg'], 'one two [2J')
})
