import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AnvilError } from '../../shared/errors.ts'
import type { Answer } from '../gateway/http/answer.ts'
import { RequestHeaders } from '../gateway/http/headers.ts'
import type { FrontContext, Request } from '../gateway/index.ts'
import { type ConsoleOptions, createConsole } from './server.ts'

test('a failure is an error in the log, and a refusal because of load is not', async () => {
  const levels: string[] = []
  const log = (level: string) => (): void => void levels.push(level)
  const logger = { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error') }
  const front = createConsole({ filesDir: '/none', logger } as unknown as ConsoleOptions)
  const statusOf = async (failure: Error): Promise<number | undefined> => {
    let answered: Answer | null = null
    const head = {
      method: 'GET',
      rawPath: '/iam',
      rawQuery: '',
      headers: new RequestHeaders(),
      remoteAddress: '127.0.0.1',
      secure: false,
    }
    const request = { head, answer: (answer: Answer) => void (answered = answer) } as unknown as Request
    await front(request, { requestId: '1', name() {}, serve: () => Promise.reject(failure) } as unknown as FrontContext)
    return (answered as Answer | null)?.status
  }
  assert.deepEqual(
    [await statusOf(new AnvilError('SlowDown', 'busy')), await statusOf(new Error('broken'))],
    [503, 500],
  )
  assert.deepEqual(levels, ['debug', 'error'])
})
