// reserve, wait, reset, keys and hooks, with a store and without one.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Limiter, RefusedError } from 'cellserver'
import { Redis } from 'ioredis'
import { Accounts } from '../dist/accounts.js'
import { countAllowed, freePort, inTurn, newLimiter, policies, startServer, times } from './harness.mjs'

const NOON = Date.parse('2026-01-01T12:00Z')
/** Its period does not end during a test. */
const budget = { name: 'budget', rule: '1000/36500d window' }
const left = async (limiter, key, limit) => (await limiter.check(key, { ...limit, cost: 0 })).decisive.remaining

test('with a store and without', async t => {
  const server = await startServer(t, policies)
  for (const url of [server.url, undefined]) {
    const dropped = []
    const limiter = newLimiter(t, url, { onChargeDropped: (name, tokens, cause) => dropped.push([name, tokens, cause.code]) })
    const tokens = { policy: 'tokens', fallback: '1M/month' }
    const where = url ? 'in the store' : 'in the process'

    await t.test(`a reservation ends with its cost ${where}`, async () => {
      const ends = [[r => r.settle(30), 30], [r => r.settle(170), 170], [r => r.settle(0), 0], [r => r.settle(), 100],
        [r => (r.add(5), r.add(7), r[Symbol.asyncDispose]()), 12], [r => (r.add(0), r.settle()), 0], [r => (r.add(5), r.settle(9)), 9]]
      const rules = ['1000/36500d window', '1000/3650d sliding', '1000/1d log', '1/1d burst 1000'].map(rule => ({ name: 'n', rule }))
      for (const limits of [...rules.map(rule => [rule]), rules, [tokens]]) {
        for (const [i, [end, cost]] of ends.entries()) {
          const key = `${limits.length} ${i}`
          const r = await limiter.reserve(key, limits, { cost: 100 })
          const { limit, remaining } = r.decision.decisive
          assert.deepEqual([remaining, r.decision.error], [limit - 100, undefined])
          await Promise.all([end(r), r.settle()])
          await r[Symbol.asyncDispose]()
          for (const one of limits) assert.equal(await left(limiter, key, one), limit - cost, `${one.rule}: ${end}`)
        }
      }
      assert.deepEqual(dropped, [])
    })

    await t.test(`a refused reservation settles nothing, a wrong cost is an error, and a late one is charged ${where}`, async () => {
      const [first, refused] = await inTurn(2, () => limiter.reserve('late', { ...budget, cost: 600 }))
      assert.deepEqual([first.decision.allowed, refused.decision.allowed], [true, false])
      await refused.settle(1)
      for (const cost of [NaN, -1, 1.5, '1', null]) {
        await assert.rejects(first.settle(cost), /^TypeError: cellserver: a cost/)
        assert.throws(() => first.add(cost), /^TypeError: cellserver: a cost/)
        await assert.rejects(limiter.reserve('late', budget, { cost }), /^TypeError: cellserver: a cost/)
      }
      await assert.rejects(limiter.reserve('late', budget, 5), /options are an object/)
      await first.settle(50)
      first.add(3)
      await first.settle(60)
      assert.equal(await left(limiter, 'late', budget), 940)
      assert.deepEqual(dropped, [])
    })

    await t.test(`a check takes the cost in its options ${where}`, async () => {
      await limiter.check('cost', budget, { cost: 600 })
      await limiter.check('cost', budget, { cost: { budget: 50 } })
      for (const options of [600, { costs: 1 }]) await assert.rejects(limiter.check('cost', budget, options), /^TypeError: cellserver: /)
      assert.equal(await left(limiter, 'cost', budget), 350)
    })

    await t.test(`a reset frees one caller ${where}`, async () => {
      const rules = [{ name: 'login', rule: '5/15m log', fail: 'closed' }, { name: 'day', rule: '5/1d' }]
      for (const limits of [rules, { policy: 'login', fallback: '5/15m log' }]) {
        for (const key of ['mine', 'other']) assert.equal(countAllowed(await inTurn(7, () => limiter.check(key, limits))), 5)
        assert.equal(await limiter.reset('mine', limits), true)
        assert.equal(countAllowed(await inTurn(7, () => limiter.check('mine', limits))), 5)
        assert.equal((await limiter.check('other', limits)).allowed, false)
      }
    })

    await t.test(`wait paces, and fails at once if it cannot help ${where}`, async () => {
      const began = Date.now()
      assert.equal(countAllowed(await times(6, () => limiter.wait('w', { name: 'n', rule: '1/20ms' }))), 6)
      assert.ok(Date.now() - began >= 99)
      await assert.rejects(limiter.wait('w', budget, { cost: 1001 }), /^RefusedError: .* more than "budget" ever allows/)
      await limiter.wait('w', budget, { cost: 1000, timeoutMs: 0 })
      await assert.rejects(limiter.wait('w', budget, { timeoutMs: 3_600_000 }), error => error instanceof RefusedError && error.decision.overLimit)
      const controller = new AbortController()
      const aborted = limiter.wait('w', budget, { signal: controller.signal })
      await limiter.check('w', budget)
      controller.abort(new Error('enough'))
      await assert.rejects(aborted, /enough/)
      await assert.rejects(limiter.wait('fresh', budget, { signal: controller.signal }), /enough/)
      assert.equal(await left(limiter, 'fresh', budget), 1000)
      for (const options of [{ timeout: 1 }, { timeoutMs: NaN }, { signal: controller }]) {
        await assert.rejects(limiter.wait('w', budget, options), /^TypeError: cellserver: /)
      }
    })

    await t.test(`close ends a wait, and leaves calls to their failure mode ${where}`, async () => {
      const waiting = assert.rejects(limiter.wait('w', budget), /the Limiter is closed/)
      await limiter.check('w', budget)
      await limiter.close()
      await waiting
      const { source, error } = await limiter.check('fresh', { ...budget, fail: 'closed' })
      assert.deepEqual([source, error.code], ['fail_closed', 'CLOSED'])
    })
  }
})

test('a key is its text, or else its bytes', async t => {
  const server = await startServer(t, policies)
  const limiter = newLimiter(t, server.url)
  for (const key of ['42', 42, 42n, Buffer.from('42'), new TextEncoder().encode('x42').subarray(1)]) await limiter.check(key, budget)
  assert.equal(await left(limiter, '42', budget), 995)

  const bytes = Buffer.from([0xff, 0x7b, 0x61])
  const long = Buffer.alloc(40, 0xfe)
  const { key } = await limiter.check(bytes, budget)
  await limiter.check(long, budget)
  await limiter.charge(key, budget, 9)
  assert.deepEqual([await left(limiter, bytes, budget), await left(limiter, Buffer.from([0xfe, 0x7b, 0x61]), budget)], [990, 1000])
  const hash = createHash('sha256').update(long).digest().toString('base64url', 0, 24)
  assert.equal(await server.cli('EXISTS', 'rl:{%FF%7Ba}:budget:w/876000h', `rl:{%h${hash}}:budget:w/876000h`), '2')

  const redis = new Redis(server.url)
  await redis.call('CL.ASSIGN', bytes, 'BLOCK')
  redis.disconnect()
  assert.deepEqual([(await limiter.check(bytes, 'api')).blocked, (await limiter.check(bytes.toString(), 'api')).blocked], [true, false])
  await assert.rejects(limiter.check({ id: 7 }, budget), /of an object, pass its ID/)
})

test('without a URL, every failure mode counts, and a policy needs a fallback', async t => {
  const limiter = newLimiter(t, undefined, { localShare: 0.5 })
  for (const fail of ['local', 'open', 'closed']) {
    const decisions = await inTurn(4, () => limiter.check(fail, { name: 'n', rule: '3/1d', fail }))
    assert.deepEqual([countAllowed(decisions), decisions[3].source, decisions[3].error], [3, 'local', undefined])
  }
  assert.equal((await limiter.check('a', { policy: 'api', fallback: 'open' })).allowed, true)
  assert.deepEqual(limiter.lines, ['cellserver: there is no URL, so limits are counted in this process alone'])
  const { allowed, error } = await limiter.check('a', 'api')
  assert.deepEqual([allowed, error.code], [false, 'MISCONFIGURED'])
  assert.match(limiter.lines[1], /needs a fallback/)
})

test('a URL that is given but empty is an error', () => {
  for (const args of ['', ' \n', null, undefined].flatMap(url => [[url], [url, { timeoutMs: 5 }]])) {
    assert.throws(() => new Limiter(...args), /^TypeError: cellserver: the URL is empty.*leave the argument out/, JSON.stringify(args))
  }
  assert.throws(() => new Limiter({ url: 'redis://host' }), /unknown option "url"/)
  assert.throws(() => new Limiter({}, {}), /invalid URL/)
})

test('hooks see each decision once, and their faults are logged', async t => {
  const seen = []
  const limiter = newLimiter(t, `redis://127.0.0.1:${await freePort()}`, {
    onDecision: decision => {
      seen.push(decision.source)
      throw new Error('no metrics')
    },
    onChargeDropped: () => Promise.reject(new Error('no counter')),
  })
  assert.equal((await limiter.check('a', budget)).allowed, true)
  await (await limiter.reserve('a', { ...budget, fail: 'open' })).settle(0)
  await assert.rejects(limiter.wait('a', { ...budget, fail: 'closed' }), /fails closed: .*ECONNREFUSED/)
  await limiter.charge('a', budget, 7)
  await limiter.close()
  await nextTurn()
  assert.deepEqual(seen, ['local', 'fail_open', 'fail_closed'])
  for (const text of ['onDecision has failed: Error: no metrics', 'onChargeDropped has failed: Error: no counter', 'dropped 8 tokens for "budget"']) {
    assert.equal(limiter.lines.filter(line => line.includes(text)).length, 1, text)
  }
  assert.throws(() => new Limiter({ onDecision: 'x' }), /onDecision is a function/)
})

test('windows that share a counter are logged once, and plans are not', async t => {
  const limiter = newLimiter(t, undefined)
  const check = (key, count) => limiter.check(key, { name: 'api', rule: `${count}/1h window` })
  await inTurn(4, i => check(`customer${i % 2}`, 10 + (i % 2)))
  assert.equal(limiter.lines.length, 1)
  await inTurn(4, i => check('a', i % 2 ? 1 : 20))
  assert.match(limiter.lines.slice(1).join('\n'), /^cellserver: the rules 20\/1h window and 1\/1h window share one counter.*$/)
  assert.equal((await limiter.check('b', [{ name: 'n', rule: '1/1m' }, { name: 'n', rule: '5/1h' }])).limits.length, 2)
})

test('waiting calls go in order, and few of them ask', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: NOON })
  const limiter = newLimiter(t, undefined)
  const outcomes = []
  const { mock } = t.mock.method(Accounts.prototype, 'decideLocally')
  const controller = new AbortController()
  for (let i = 0; i < 50; i++) {
    limiter.wait('a', { name: 'n', rule: '10/1s window' }, { timeoutMs: i === 45 ? 2500 : Infinity, signal: i === 10 ? controller.signal : undefined })
      .then(() => outcomes.push(i), error => outcomes.push(error.name))
  }
  await nextTurn()
  controller.abort()
  const passed = []
  for (let second = 0; second < 5; second++) {
    await nextTurn()
    passed.push(outcomes.filter(Number.isInteger).length)
    t.mock.timers.tick(1000)
  }
  assert.deepEqual(passed, [10, 20, 30, 40, 48])
  assert.deepEqual(outcomes.filter(Number.isInteger), [...Array(50).keys()].filter(i => i !== 10 && i !== 45))
  assert.deepEqual(outcomes.filter(outcome => !Number.isInteger(outcome)), ['AbortError', 'RefusedError'])
  assert.ok(mock.callCount() <= 95, `${mock.callCount()} checks`)
})

test('a long wait ends early once there are tokens again', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: NOON })
  const limiter = newLimiter(t, undefined)
  await limiter.charge('a', budget, 1000)
  const waiting = limiter.wait('a', budget)
  await nextTurn()
  await limiter.reset('a', budget)
  assert.equal((await limiter.wait('a', budget, { timeoutMs: 0 })).allowed, true)
  t.mock.timers.tick(1000)
  assert.equal((await waiting).decisive.remaining, 998)
})
