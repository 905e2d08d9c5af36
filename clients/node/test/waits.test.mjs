// The scenarios of clients/testdata/waits.json, which the Go and Python libraries run too.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { newLimiter, root } from './harness.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/waits.json'), 'utf8'))

for (const { about, calls } of file.scenarios) {
  test(about, async t => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: file.now_ms })
    const limiter = newLimiter(t, undefined)
    const ends = []
    const controllers = calls.map(() => new AbortController())
    for (let now = 0; now <= Math.max(...calls.map(call => call.ends_ms)); now += file.tick_ms) {
      for (const [i, { at_ms, cancel_ms, limits, cost, timeout_ms }] of calls.entries()) {
        if (cancel_ms === now) controllers[i].abort()
        if (at_ms !== now) continue
        const end = refused => () => { ends[i] = [Date.now() - file.now_ms, refused] }
        limiter.wait('a', limits.map(rule => ({ name: rule, rule, cost })), { timeoutMs: timeout_ms, signal: controllers[i].signal })
          .then(end(false), end(true))
        await nextTurn()
      }
      await nextTurn()
      t.mock.timers.tick(file.tick_ms)
    }
    assert.deepEqual(ends, calls.map(({ ends_ms, refused = false }) => [ends_ms, refused]))
  })
}
