// A server that hangs makes few calls wait. The connections and their timers are fake, so that a minute takes no time.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { connected, newLimiter } from './harness.mjs'
import { inFakeTime, replace, sleep } from './simulation.mjs'

const require = createRequire(import.meta.url)
const timers = require('../dist/timers.js')
const sockets = require('../dist/socket.js')

const CALLS = 60_000
const rule = { name: 'api', rule: '1000000/1m' }

/** Has the package's own timers and clock follow the global ones, which are fake. */
function useFakeTimers(t, now) {
  const start = (fire, ms) => Object.assign(setTimeout(fire, ms), { unref() {} })
  replace(t, timers, 'performance', { now })
  replace(t, timers, 'setTimeout', start)
  replace(t, timers, 'clearTimeout', timer => clearTimeout(timer))
  replace(t, timers, 'setImmediate', fire => start(fire, 0))
  replace(t, timers, 'sleep', sleep)
}

/** Returns a server that answers at once, and never once hangs is set. */
function useFakeServer(t) {
  const server = { hangs: false }
  const add = ({ command }, receive) => {
    if (!server.hangs) queueMicrotask(() => receive(undefined, command === 'HELLO' ? ['mode', 'standalone'] : [0, 1, 1, -1, 1000]))
  }
  replace(t, sockets, 'openLink', (address, login, ready) => {
    if (!server.hangs) setTimeout(ready, 0)
    return { socket: { writable: true, destroy() {} }, add, flush() {} }
  })
  return server
}

for (const [about, limits, timeoutMs] of [
  ['a rule', rule, 100],
  ['a policy with a fallback', { policy: 'api', fallback: rule.rule }, 100],
  ['a rule that fails closed', { ...rule, fail: 'closed' }, 500],
  ['a policy of unknown limits', 'api', 500],
]) {
  test(`at most 1% of a minute's calls wait for the timeout of ${about}`, t => inFakeTime(t, 0, async now => {
    useFakeTimers(t, now)
    const server = useFakeServer(t)
    const limiter = newLimiter(t, 'unix:///fake', { timeoutMs: undefined })
    await connected(limiter)
    server.hangs = true
    let waited = 0
    for (let i = 0; i < CALLS; i++) {
      const since = now()
      void limiter.check('a', limits).then(() => { if (now() - since >= timeoutMs) waited++ })
      await sleep(1)
    }
    await sleep(timeoutMs)
    t.diagnostic(`${waited} calls have waited`)
    assert.ok(waited >= timeoutMs && waited <= CALLS / 100, `${waited} of ${CALLS} calls have waited for ${timeoutMs} ms`)

    server.hangs = false
    await sleep(3000)
    assert.equal((await limiter.check('a', { ...rule, fail: 'closed' })).source, 'store')
    await limiter.close()
  }))
}
