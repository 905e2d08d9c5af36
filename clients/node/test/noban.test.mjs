// Waiting never starts a ban.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newLimiter, policyFile, startServer } from './harness.mjs'
import { HELLO, startScripted } from './scripted.mjs'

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

test('a server that does not know NOBAN gets the attempt again without it, also after a lost connection', async t => {
  const errors = ['ERR each policy needs a quantity', 'CROSSSLOT Keys in request', 'NOPERM No permissions to access a key']
  let crashes = 0
  let error
  const { address, commands } = await startScripted(t, (command, socket) => {
    if (/^hello/i.test(command)) return HELLO
    if (crashes-- > 0) return socket.destroy()
    return command.endsWith(' NOBAN') ? `-${error}\r\n` : '*4\r\n:0\r\n:-1\r\n:-1\r\n*0\r\n'
  })
  const limiter = newLimiter(t, `redis://${address}`)
  for (const [i, wait] of [...waits, ...waits].entries()) {
    const crashed = i >= waits.length
    crashes = Number(crashed)
    error = errors[i % errors.length]
    commands.length = 0
    assert.equal((await wait(limiter, 'a')).error, undefined)
    const sent = commands.filter(command => /^cl\.(m?check|reserve) /.test(command)).map(command => command.endsWith(' NOBAN'))
    assert.deepEqual(sent, crashed ? [true, true, false] : [true, false])
  }
})
