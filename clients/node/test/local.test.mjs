// What an outage does, by an injected clock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Breaker } from '../dist/breaker.js'
import { LocalCounts } from '../dist/local.js'
import { Log } from '../dist/log.js'
import { parseRule } from '../dist/rule.js'

const NOON = Date.parse('2026-01-01T12:00Z')
const counter = (rule, more) => ({ key: rule, name: 'n', rule: parseRule(rule), cost: 1, least: 0, fail: 'local', ...more })

/** Returns how many calls pass at an instant, and the wait of the next. */
function drain(local, counters, ms) {
  for (let passed = 0; ; passed++) {
    const refusing = local.decide(counters, false, NOON + ms).find(status => status.exceeded)
    if (refusing) return [passed, refusing.retryAfterMs]
  }
}

function remember(local, { key, rule }, remaining, retryAfterMs, resetAfterMs, ms = 0) {
  local.remember(key, rule, { exceeded: retryAfterMs > 0, remaining, retryAfterMs, resetAfterMs }, 1, NOON + ms)
}

test('a bucket refills steadily, and a window at its end', () => {
  const local = new LocalCounts(100, 1), bucket = [counter('60/1m burst 5')], day = [counter('3/day@Asia/Tokyo')]
  assert.deepEqual([0, 2500, 60_000].map(ms => drain(local, bucket, ms)), [[5, 1000], [2, 500], [5, 1000]])
  assert.deepEqual([0, 10_799_999, 10_800_000].map(ms => drain(local, day, ms)), [[3, 10_800_000], [0, 1], [3, 86_400_000]])
  assert.deepEqual(drain(local, [counter('5/1m', { cost: 6 })], 0), [0, 0])
})

test('several limits are all or nothing', () => {
  const local = new LocalCounts(100, 1), wide = counter('10/1h')
  assert.equal(drain(local, [wide, counter('2/1h')], 0)[0], 2)
  local.decide([wide, counter('3/1h', { fail: 'closed' })], false, NOON)
  assert.equal(drain(local, [wide], 0)[0], 8)
})

test('a count goes on from the last answer', () => {
  const local = new LocalCounts(100, 1), log = counter('5/15m log'), window = counter('100/1h window')
  remember(local, log, 0, 800_000, 900_000)
  assert.deepEqual(drain(local, [log], 1000), [0, 799_000])
  remember(local, window, 3, 0, 5000)
  assert.deepEqual(drain(local, [window], 0), [3, 5000])
  remember(local, window, 2, 0, 4000, 1000) // the store has not seen those three
  assert.deepEqual(drain(local, [window], 1000), [0, 4000])
  assert.equal(drain(local, [window], 5000)[0], 100)
})

test('a charge overdraws, and a refund pays back', () => {
  const local = new LocalCounts(100, 1), cost = n => [counter('10/10s', { cost: n })]
  assert.equal(local.decide(cost(15), true, NOON)[0].retryAfterMs, 6000)
  assert.deepEqual(drain(local, cost(0), 0), [0, 5000])
  assert.equal(local.decide(cost(-100), true, NOON)[0].remaining, 10)
})

test('a late charge or refund is taken as far as it still counts', () => {
  for (const [rule, used, tokens, agoMs, remaining] of [
    ['100/day', 50, -30, 43_200_000, 80], ['100/day', 50, -30, 43_200_001, 50], ['100/day', 50, 30, 43_200_001, 50],
    ['10/10s', 0, 5, 2000, 7], ['10/10s', 0, 5, 5000, 10], ['10/10s', 1, 5, 10_000, 4], ['10/10s', 1, 5, 13_000, 7],
    ['10/10s', 10, -4, 6000, 4], ['10/10s', 10, -4, 8000, 2], ['5/15m log', 5, -1, 899_000, 1], ['5/15m log', 5, -1, 900_000, 0],
  ]) {
    const local = new LocalCounts(100, 1)
    local.decide([counter(rule, { cost: used })], true, NOON)
    const [status] = local.decide([counter(rule, { cost: tokens })], true, NOON, agoMs)
    assert.equal(status.remaining, remaining, `${rule}: ${tokens} after ${agoMs} ms`)
  }
})

test('a log of many instants never admits more than its count in a period', () => {
  const local = new LocalCounts(100, 1)
  const admitted = []
  for (let ms = 0; ms < 30_000; ms += 7) {
    if (!local.decide([counter('500/10s log')], false, NOON + ms)[0].exceeded) admitted.push(ms)
  }
  assert.equal(admitted.length, 1500)
  assert.ok(admitted.slice(500).every((ms, i) => ms - admitted[i] >= 10_000))
})

test('a sliding counter tells the wait of the server', () => {
  const local = new LocalCounts(100, 1)
  const limit = [counter('100/1m sliding')]
  assert.deepEqual([0, 60_599, 75_000].map(ms => drain(local, limit, ms)), [[100, 60_600], [0, 1], [25, 600]])
})

test('a share divides what is left, and fits an expensive call', () => {
  const local = new LocalCounts(100, 1 / 3), limit = counter('90/1h window')
  remember(local, limit, 30, 0, 5000)
  assert.equal(drain(local, [limit], 0)[0], 10)
  assert.equal(drain(local, [counter('90/1h', { cost: 80 })], 0)[0], 1)
})

test('a flood of identities stays in bounds, and does not free a refused one', t => {
  t.mock.method(Date, 'now', () => NOON)
  const local = new LocalCounts(100, 1), caller = key => counter('5/1h', { key })
  drain(local, [caller('refused')], 0)
  for (let i = 0; i < 5000; i++) local.decide([caller(`${i}`)], false, NOON)
  assert.equal(drain(local, [caller('refused')], 0)[0], 0)
  let kept = 0
  for (let i = 0; i < 5000; i++) kept += local.decide([{ ...caller(`${i}`), cost: 5 }, { fail: 'closed' }], false, NOON)[0].exceeded
  assert.equal(kept, 99)
})

test('a breaker outlasts one pause, then lets only probes through', () => {
  const breaker = new Breaker(), cause = new Error()
  for (let i = 0; i < 50; i++) breaker.failed(0, cause)
  assert.equal(breaker.cause, undefined)
  breaker.failed(100, cause)
  assert.deepEqual([349, 350, 351, 600].map(now => breaker.admits(now)), [false, true, false, true])
})

test('a fault is logged once a minute, and its end once', t => {
  let now = NOON
  t.mock.method(Date, 'now', () => now)
  const lines = [], log = new Log({ warn: line => lines.push(line) })
  for (; now < NOON + 90_000; now += 1000) {
    log.failed(new Error('down'), 'calls are refused')
    log.succeeded()
  }
  for (; now < NOON + 200_000; now += 1000) log.succeeded()
  log.failed(new Error('down'), 'calls are refused')
  const failure = 'cellserver: calls are refused: down'
  assert.deepEqual(lines, [failure, failure, 'cellserver: the store decides again; calls decided without it: 90', failure])
})

test('a flood of callers without an answer displaces no answer', () => {
  const local = new LocalCounts(100, 1), of = key => counter('5/day', { key })
  for (let i = 0; i < 100; i++) remember(local, of(`known ${i}`), 0, 1000, 1000)
  for (let i = 0; i < 1000; i++) local.decide([of(`made up ${i}`)], false, NOON)
  for (let i = 0; i < 100; i++) assert.equal(drain(local, [of(`known ${i}`)], 0)[0], 0)
})
