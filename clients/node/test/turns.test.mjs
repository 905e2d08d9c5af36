// Waits with a store: the turns and overloads of clients/testdata/waits.json, and what only Node has.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { StoreError } from 'cellserver'
import { parseRule } from '../dist/rule.js'
import { newLimiter, PATIENT, root, run, startServer, times } from './harness.mjs'
import { abortAfter, FakeStore, inFakeTime, sleep } from './simulation.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/waits.json'), 'utf8'))
const simulate = (about, main) => test(about, t => inFakeTime(t, file.now_ms, now => main(t, now)))
const limitsOf = (rules, cost) => rules.map(rule => ({ name: rule, rule, cost }))

/** Resolves to the decision, or to undefined if the call is refused or cancelled. */
const wait = (limiter, limits, timeoutMs, cancelAfterMs) => limiter.wait('a', limits, { timeoutMs, signal: abortAfter(cancelAfterMs) })
  .catch(error => assert.ok(error === 'cancelled' || error.decision?.overLimit, error))

for (const { about, calls } of file.turns) {
  simulate(about, async (t, now) => {
    const store = new FakeStore(t, { rules: calls.flatMap(call => call.limits) })
    const limiters = []
    const ends = []
    for (const { at_ms, cancel_ms, timeout_ms, limits: rules, cost, process = 0, reset, charge } of calls) {
      await sleep(at_ms - now())
      const limiter = (limiters[process] ??= store.limiter())
      const limits = limitsOf(rules, cost)
      const call = reset ? limiter.reset('a', limits)
        : charge ? limiter.charge('a', limits, cost)
        : wait(limiter, limits, timeout_ms, cancel_ms && cancel_ms - at_ms)
      ends.push(call.then(result => [now(), !result]))
    }
    assert.deepEqual(await Promise.all(ends), calls.map(({ ends_ms, refused = false }) => [ends_ms, refused]))
  })
}

const hundredfold = [['10/1s log'], ['10/1s burst 1', '1000/day'], ['10/1s burst 1', '20/1s burst 2'], ['10/1s burst 1', '12/1s log']].map(limits => ({
  about: `100 times ${limits.join(' and ')}`, limits, for_ms: 4000, round_trip_ms: 10, min_tokens: 38,
  loads: [{ processes: 1, every_ms: 1, cancel_after_ms: 300 }],
}))

for (const { about, limits, for_ms, round_trip_ms, min_tokens, loads } of [...file.overloads, ...hundredfold]) {
  simulate(`overload: ${about}`, async (t, now) => {
    const store = new FakeStore(t, { rules: limits, roundTripMs: round_trip_ms })
    const passed = []
    await Promise.all(loads.map(load => times(load.processes, async i => {
      const { processes, every_ms, burst = 1, costs = [1] } = load
      const limiter = store.limiter()
      const calls = []
      let tokens = 0
      const call = async cost => {
        const decision = await wait(limiter, limitsOf(limits, cost), load.timeout_ms, load.cancel_after_ms)
        if (!decision || now() > for_ms) return
        passed.push({ at: now(), cost, source: decision.source })
        tokens += cost
      }
      for (await sleep(Math.floor((every_ms * i) / processes)); now() < for_ms; await sleep(every_ms)) {
        for (let n = 0; n < burst; n++) calls.push(call(costs[calls.length % costs.length]))
      }
      await Promise.all(calls)
      assert.ok(tokens >= (load.min_tokens ?? 0), `process ${i} has got ${tokens} tokens`)
    })))

    const { burst, count, periodMs } = parseRule(limits[0])
    let fullAt = 0
    for (const { at, cost, source } of passed) {
      fullAt = Math.max(fullAt, at) + (cost * periodMs) / count
      assert.equal(source, 'store')
      assert.ok(fullAt - at - (burst * periodMs) / count <= 2 * round_trip_ms + 2, `the call at ${at} ms is early`)
    }
    const total = passed.reduce((sum, { cost }) => sum + cost, 0)
    assert.ok(total >= min_tokens, `${total} tokens have passed`)
  })
}

const rules = ['2/1s burst 1']
const bucket = limitsOf(rules)

simulate('a booking that is in flight when its call is cancelled goes to the next call', async (t, now) => {
  const limiter = new FakeStore(t, { rules, roundTripMs: 10 }).limiter()
  assert.deepEqual(await Promise.all([0, 15, 0].map(cancelMs => wait(limiter, bucket, undefined, cancelMs).then(now))), [10, 15, 510])
})

simulate('calls that queue for turns keep their order and pace in an outage', async (t, now) => {
  const store = new FakeStore(t, { rules })
  const limiter = store.limiter()
  const ends = times(5, () => limiter.wait('a', bucket).then(now))
  await sleep(100)
  store.error = new StoreError('ECONNREFUSED', 'down')
  assert.deepEqual(await ends, [0, 500, 1000, 1500, 2000])
})

simulate('each try has half of the remaining time, from 100 to 500 ms, unless a timeout is set', async t => {
  const store = new FakeStore(t, { rules: ['20/1s burst 1'] })
  for (const [setting, timeoutMs, want] of [[undefined, 80, 100], [undefined, 600, 300], [undefined, Infinity, 500], [20, 600, 20]]) {
    const limiter = store.limiter({ timeoutMs: setting })
    await times(2, () => limiter.wait(want, limitsOf(['20/1s burst 1']), { timeoutMs }))
    assert.deepEqual(store.requests.splice(0).map(request => request.timeoutMs), [want, want, want])
  }
})

test('turns come although Date is frozen, and closing ends the calls that queue', async t => {
  const limiter = newLimiter(t, (await startServer(t)).url)
  t.mock.method(Date, 'now', () => file.now_ms)
  await times(4, () => limiter.wait('a', limitsOf(['1/20ms'])))
  const daily = limitsOf(['1/1d'])
  await limiter.check('a', daily)
  const ends = times(3, () => assert.rejects(limiter.wait('a', daily), /the Limiter is closed/))
  await limiter.check('a', daily)
  await Promise.all([limiter.close(), ends])
})

test('a turn keeps the process alive only while a call waits', async t => {
  const script = `const limiter = new (require('cellserver').Limiter)(process.argv[1], { timeoutMs: ${PATIENT} })
    const twice = (rule, signal) => Promise.all([1, 2].map(() => limiter.wait('a', { name: 'n', rule }, { signal })))
    twice('1/50ms').then(() => twice('1/1d', AbortSignal.timeout(100))).catch(error => console.log(error.name))`
  const { stdout } = await run(process.execPath, ['-e', script, (await startServer(t)).url], { cwd: `${root}/clients/node`, timeout: PATIENT })
  assert.equal(stdout, 'TimeoutError\n')
})
