// Waiting never starts a ban.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newLimiter, policyFile, startServer } from './harness.mjs'

const rule = { name: 'n', rule: '100/1m' }
const waits = [
  (limiter, key) => limiter.wait(key, 'login', { timeoutMs: 50 }).catch(error => error.decision),
  (limiter, key) => limiter.wait(key, ['login', rule], { timeoutMs: 50 }).catch(error => error.decision),
  async (limiter, key) => (await limiter.reserve(key, 'login', { waitMs: 50 })).decision,
]

test('the refusal of a waiting call starts no ban, and a ban still refuses it', async t => {
  const server = await startServer(t, policyFile(['login tries 1/15m log ban 1h']))
  const limiter = newLimiter(t, server.url)
  for (const [key, wait] of waits.entries()) {
    const outcomes = [await wait(limiter, key), await wait(limiter, key), await wait(limiter, key)]
    await limiter.check(key, 'login')
    outcomes.push(await wait(limiter, key))
    assert.deepEqual(outcomes.map(({ allowed, retryAfterMs }) => [allowed, retryAfterMs > 900_000]),
      [[true, false], [false, false], [false, false], [false, true]], `${wait}`)
  }
})
