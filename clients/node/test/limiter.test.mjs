import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { Limiter } from 'cellserver'
import { countAllowed, inTurn, newLimiter, policies, startServer, times } from './harness.mjs'

// No period of these ends during a test.
const FOREVER = '36500d'
const figures = decision => decision.limits.map(({ name, remaining, exceeded }) => `${name} ${remaining}${exceeded ? '!' : ''}`)

test('rules', async t => {
  const server = await startServer(t), limiter = newLimiter(t, server.url)

  await t.test('each algorithm admits exactly its limit of concurrent calls', async () => {
    for (const rule of ['1/1d burst 7', `7/${FOREVER} window`, '7/3650d sliding', '7/1d log', '7/year@Asia/Tokyo']) {
      const decisions = await times(30, () => limiter.check('alice', { name: 'api', rule }))
      assert.equal(countAllowed(decisions), 7, rule)
      const { source, overLimit, retryAfterMs } = decisions.at(-1)
      assert.deepEqual([source, overLimit, retryAfterMs > 0], ['store', true, true], rule)
    }
    assert.equal(await server.cli('EXISTS', 'rl:{alice}:api:1/24h', 'rl:{alice}:api:w/year@Asia/Tokyo'), '2')
  })

  await t.test('several limits are all or nothing, each with its cost', async () => {
    const limits = [{ name: 'calls', rule: '1/3600500ms burst 9' }, { name: 'bytes', rule: '10/1d log', cost: 4 }]
    const decisions = await inTurn(3, () => limiter.check(42, limits))
    assert.deepEqual(figures(decisions[2]), ['calls 7', 'bytes 2!'])
    assert.equal(decisions[2].decisive.name, 'bytes')
    assert.ok(decisions[2].retryAfterMs > 86_000_000)
    const never = await limiter.check('other', { name: 'calls', rule: '5/1d', cost: 6 })
    assert.deepEqual([never.overLimit, never.retryAfterMs], [true, 0])
  })

  await t.test('a charge overdraws, however large, and a refund pays back', async () => {
    const budget = { name: 'budget', rule: `100/${FOREVER} window`, cost: 0 }
    assert.deepEqual(figures(await limiter.charge('bob', budget, 150)), ['budget 0!'])
    assert.equal((await limiter.check('bob', budget)).allowed, false)
    await limiter.charge('bob', budget, -60)
    assert.deepEqual(figures(await limiter.check('bob', budget)), ['budget 10'])
    const all = ['1/1h', '5/1h window', '5/1h sliding', '5/1h log'].map(rule => ({ name: 'n', rule }))
    const huge = await limiter.charge('bob', all, Number.MAX_SAFE_INTEGER)
    assert.deepEqual([huge.error, figures(huge)], [undefined, Array(4).fill('n 0!')])
  })

  await t.test('a rule of 0 refuses, and an unlimited one counts for the rule that replaces it', async () => {
    const limit = (count, name = 'plan') => ({ name, rule: `${count}/${FOREVER} window`, cost: 3 })
    const off = await limiter.check('carol', [limit(9, 'other'), { ...limit(0), cost: 0, fail: 'open' }])
    assert.deepEqual([off.overLimit, off.blocked, off.retryAfterMs, figures(off)], [true, false, 0, ['plan 0!']])
    await limiter.charge('carol', limit(0), 1)
    const decisions = await inTurn(4, () => limiter.check('carol', [limit('unlimited'), limit(9, 'other')]))
    assert.deepEqual(decisions.map(figures), [['other 6'], ['other 3'], ['other 0'], ['other 0!']])
    for (const decision of [
      await limiter.charge('carol', limit('unlimited'), 10), await limiter.check('carol', { name: 'n', rule: 'unlimited/1s' }),
    ]) assert.deepEqual([decision.allowed, decision.limits, decision.error], [true, [], undefined])
    assert.deepEqual(figures(await limiter.check('carol', limit(100))), ['plan 78'])
  })

  await t.test('invalid arguments are errors, not decisions', async () => {
    const ok = { name: 'n', rule: '1/1m' }, many = n => Array.from({ length: n }, (_, i) => ({ ...ok, name: `n${i}` }))
    for (const limits of [
      undefined, null, '100/1m', { rule: '1/1m' }, { name: 'n' }, { ...ok, cost: -1 }, { ...ok, cost: NaN }, { ...ok, cost: '1' },
      { ...ok, fail: 'close' }, { ...ok, onFailure: 'closed' }, [ok, ok], [ok, { ...ok, key: 'id' }], ['api', 'API:pro'],
      { ...ok, key: null }, { ...ok, key: () => 'a' }, { ...ok, rule: '5 concurrent' }, { policy: 'api', fallback: '1001 concurrent' },
      { policy: 'api', fallback: '5 concurrent lease 1s' }, { policy: 'api', fail: 'local' }, { policy: 'api', fallback: 'open', fail: 'closed' },
      { policy: undefined }, { policy: 'api', fallback: 'x' }, many(65),
    ]) await assert.rejects(limiter.check('id', limits), /^TypeError: cellserver: /, JSON.stringify(limits))
    for (const id of [undefined, null, {}, ['a'], NaN]) await assert.rejects(limiter.check(id, ok), /a key is/)
    await assert.rejects(limiter.charge('id', ok, 1.5), /whole number/)
    await assert.rejects(limiter.charge('id', ok, 1, { agoMs: 0 }), /only a charge to a policy/)
    for (const options of [5, null, { ago: 5 }, { agoMs: -1 }, { agoMs: NaN }, { agoMs: '5' }, { agoMs: 1.8e12 }, { id: '' }, { id: 81 }, { id: undefined }]) {
      await assert.rejects(limiter.charge('id', 'api', 1, options), /^TypeError: cellserver: /)
    }
    assert.equal((await limiter.check('id', many(64))).source, 'store')
    for (const options of [{ timeout: 5 }, { timeoutMs: 0 }, { localShare: 2 }, { prefix: '{' }, { maxLocalKeys: 1 }, { logger: {} }, { tls: false }]) {
      assert.throws(() => new Limiter(server.url, options), /^TypeError: cellserver: /)
    }
  })
  assert.deepEqual(limiter.lines, [])
})

test('policies', async t => {
  const server = await startServer(t, policies), limiter = newLimiter(t, server.url)
  const rules = decision => decision.limits.map(status => `${status.name} ${status.rule}`)

  await t.test('plans, costs and charges', async () => {
    assert.deepEqual(rules(await limiter.check('a', 'API')), ['api/minute 100/1m burst 20', 'api/month 10000/month'])
    assert.equal((await limiter.check('b', 'api:pro')).limits[0].limit, 200)
    assert.equal((await limiter.check('b', `api:${'\n'.repeat(100_000)}`)).limits[0].limit, 20)
    const look = () => limiter.check('c', ['api', { policy: 'tokens', cost: 0 }])
    assert.equal((await look()).limits[2].remaining, 1_000_000)
    assert.equal((await limiter.charge('c', 'tokens', 1_000_000)).source, 'store')
    const refused = await look()
    assert.deepEqual([refused.overLimit, refused.blocked, refused.decisive.name], [true, false, 'tokens/month'])
  })

  await t.test('a billing day, a top-up and a late charge', async () => {
    await server.cli('CL.ASSIGN', 'paying', 'CYCLE', '15')
    await server.cli('CL.ASSIGN', 'paying', 'EXTRA', 'tokens', 'month', 500)
    assert.deepEqual(rules(await limiter.charge('paying', 'tokens', 300, { agoMs: 1.5 })), ['tokens/month 1000500/month:15'])
    assert.deepEqual(figures(await limiter.charge('paying', 'tokens', -900, { agoMs: 40 * 86_400_000 })), ['tokens/month 1000200'])
  })

  await t.test('shadow limits, exemptions, blocks and bans', async () => {
    await server.cli('CL.ASSIGN', 'friend', 'EXEMPT')
    for (const decision of [await limiter.check('d', { policy: 'search', cost: 99 }), await limiter.check('friend', 'login')]) {
      assert.deepEqual([decision.allowed, decision.limits], [true, []])
    }
    await server.cli('CL.ASSIGN', 'foe', 'BLOCK')
    const { allowed, blocked, retryAfterMs, decisive } = await limiter.check('foe', 'api')
    assert.deepEqual([allowed, blocked, retryAfterMs, decisive.name], [false, true, 0, 'api'])
    const tries = await inTurn(7, () => limiter.check('guesser', 'login'))
    assert.deepEqual([countAllowed(tries), tries[5].blocked, tries[5].retryAfterMs, tries[6].blocked], [5, false, 3_600_000, true])
  })

  await t.test('an identity is sent as it is, up to 1,024 bytes', async () => {
    const hashed = id => `%h${createHash('sha256').update(id).digest().subarray(0, 24).toString('base64url')}`
    for (const [id, sent = id] of [['{a} é%'], ['é'.repeat(512)], [`${'é'.repeat(512)}x`, hashed(`${'é'.repeat(512)}x`)]]) {
      await server.cli('CL.ASSIGN', sent, 'BLOCK')
      assert.equal((await limiter.check(id, 'api')).blocked, true)
    }
  })

  await t.test('an unknown policy is logged once, and harms no other', async () => {
    const decisions = await inTurn(20, () => limiter.check('e', 'typo'))
    assert.deepEqual([countAllowed(decisions), decisions[0].source], [0, 'fail_closed'])
    assert.deepEqual(limiter.lines, [`cellserver: the setup is wrong, so calls are refused unless their limits fail open: ${server.address}: ERR unknown policy 'typo'. Check its name, and start the server with --policy-file`])
    assert.equal((await limiter.check('e', 'api')).source, 'store')
  })
})

test('policies in an outage', async t => {
  const server = await startServer(t, policies), limiter = newLimiter(t, server.url)
  await server.cli('CL.ASSIGN', 'small', 'LIMIT', 'tokens', 'month', `10/${FOREVER} window`)
  await server.cli('CL.ASSIGN', 'friend', 'EXEMPT')
  await server.cli('CL.ASSIGN', 'foe', 'BLOCK', 'EX', 3600)
  await inTurn(6, () => limiter.check('guesser', 'login')) // the last starts a ban
  for (const id of ['usual', 'foe', 'friend', 'small']) await limiter.check(id, { policy: 'tokens', cost: 4 })
  await limiter.charge('foe', 'tokens', 1)
  await server.kill()

  assert.deepEqual(figures(await limiter.charge('usual', 'tokens', -4, { agoMs: 40 * 86_400_000 })), ['tokens/month 999996'])
  assert.equal(countAllowed(await inTurn(10, () => limiter.check('small', 'tokens'))), 6)
  assert.deepEqual(figures(await limiter.check('stranger', 'tokens')), ['tokens/month 999999'])
  await limiter.charge('stranger', 'tokens', 999_999)
  assert.equal((await limiter.check('stranger', { policy: 'tokens', cost: 0 })).overLimit, true)
  const friend = await limiter.check('friend', 'tokens')
  assert.deepEqual([friend.allowed, friend.limits], [true, []])
  for (const decision of [await limiter.check('foe', 'tokens:pro'), await limiter.check('guesser', 'login')]) {
    assert.deepEqual([decision.blocked, decision.source, decision.retryAfterMs > 3_000_000], [true, 'local', true])
  }
  assert.equal((await limiter.check('stranger', 'login')).source, 'fail_closed')

  // Nothing is known of this one.
  assert.equal((await limiter.check('x', 'api')).source, 'fail_closed')
  assert.equal((await limiter.check('x', { policy: 'api', fallback: 'open' })).source, 'fail_open')
  assert.deepEqual(figures(await limiter.check('x', { policy: 'api', fallback: '3/1d' })), ['api/fallback 2'])
  const off = await limiter.check('x', { policy: 'api', fallback: '0/1m' })
  assert.deepEqual([off.overLimit, off.blocked, off.retryAfterMs], [true, false, 0])
  for (const limits of [{ policy: 'api', fallback: 'unlimited/1m' }, { name: 'n', rule: 'unlimited/year', fail: 'closed' }]) {
    const { allowed, limits: statuses, error } = await limiter.check('x', limits)
    assert.deepEqual([allowed, statuses, error?.name], [true, [], 'StoreError'])
  }
  await limiter.check('x', [{ name: 'n', rule: 'unlimited/year', cost: 4 }, { name: 'other', rule: '1/1s' }])
  assert.deepEqual(figures(await limiter.check('x', { name: 'n', rule: '10/year' })), ['n 5'])
})
