// What the failure modes allow under a long limit reaches the real server once. outages.json has the cases of one limit.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { connected, eventually, newLimiter, policyFile, startServer, until, usedOf } from './harness.mjs'
import { startNetwork } from './proxy.mjs'

const POLICIES = ['big year 1000/year fail local', 'tiny year 5/year fail open', 'shut year 5/year fail closed']
const year = { name: 'n', rule: '1000/year' }
const all = { name: 'all', rule: 'unlimited/year' }

async function start(t, isCluster) {
  const server = await startServer(t, [...policyFile(POLICIES), '--cluster-enabled', isCluster ? 'yes' : 'no'])
  if (isCluster) await server.cli('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)
  const network = isCluster ? undefined : await startNetwork(t, server.port)
  const dropped = []
  const limiter = newLimiter(t, (network ?? server).url, { timeoutMs: 1000, onChargeDropped: (name, tokens) => dropped.push(`${name} ${tokens}`) })
  await connected(limiter)
  await until(async () => !(await limiter.check('other', ['big', 'tiny', 'shut'], { cost: 0 })).error)
  /** Closing sends all that is kept, so nothing can be counted afterwards. */
  const endsAt = async want => {
    await connected(limiter)
    await limiter.close()
    for (const [name, used] of Object.entries(want)) {
      await eventually(async () => assert.equal(await usedOf(server, ...name.split(' ')), used, name))
    }
  }
  return { server, network, limiter, dropped, endsAt }
}

describe('the usage of an outage', { concurrency: true }, () => {
  test('leaves room for a charge', async t => {
    const { network, limiter, dropped, server } = await start(t)
    await network.set('down')
    await until(async () => (await limiter.check('probe', { name: 'probe', rule: '1/1s' })).error)
    for (let i = 0; dropped.length === 0; i++) await Promise.all(Array.from({ length: 100 }, (_, j) => limiter.check(`${i} ${j}`, year)))
    await limiter.charge('a', 'big', 30)
    assert.ok(!dropped.includes('big 30'))
    await network.set('up')
    await eventually(async () => assert.equal(await usedOf(server, 'a', 'big'), 30))
  })

  test('is charged for a check or wait with several callers, only if the whole call passes', async t => {
    const { network, limiter, dropped, endsAt } = await start(t)
    await network.set('down')
    await until(async () => (await limiter.check('probe', { name: 'probe', rule: '1/1s' })).error)
    const limits = [year, { policy: 'big', key: 'b' }]
    await limiter.check('a', limits, { cost: 2 })
    await limiter.wait('a', limits, { cost: 30 })
    assert.equal((await limiter.check('a', [...limits, 'shut'], { cost: 4 })).allowed, false)
    const controller = new AbortController()
    const cancelled = [limits, year].map(some => assert.rejects(limiter.wait('a', some, { cost: 100, signal: controller.signal })))
    controller.abort()
    await Promise.all(cancelled)
    await network.set('up')
    await endsAt({ 'rl:{a}:n:w/year 1000/year': 32, 'b big': 32, 'a shut': 0 })
    assert.deepEqual(dropped, [])
  })

  test('is charged after a timeout only for the steps that the late replies refuse', async t => {
    const { server, limiter, dropped, endsAt } = await start(t, true)
    await server.pause()
    const limits = [{ policy: 'tiny', key: 'a' }, { policy: 'big', key: 'b' }, { policy: 'tiny', key: 'c' }]
    assert.equal((await limiter.check('a', limits, { cost: 7 })).allowed, true)
    server.resume()
    await endsAt({ 'a tiny': 7, 'b big': 7, 'c tiny': 7 })
    assert.deepEqual(dropped, [])
  })

  test('includes an unlimited rule, which a plain check that has timed out has left out', async t => {
    const { network, limiter, dropped, endsAt } = await start(t)
    await network.set('stalled')
    await limiter.check('a', [year, all], { cost: 7 })
    await network.set('up')
    await endsAt({ 'rl:{a}:n:w/year 1000/year': 7, 'rl:{a}:all:w/year 1000/year': 7 })
    assert.deepEqual(dropped, [])
  })

  test('is reported as dropped if the first attempt has lost its reply, although the second was never sent', async t => {
    const { server, network, limiter, dropped, endsAt } = await start(t)
    await network.set('replies lost')
    const checking = limiter.check('a', 'big', { cost: 7 })
    await until(() => usedOf(server, 'a', 'big'))
    await network.set('down')
    assert.equal((await checking).allowed, true)
    await network.set('up')
    await endsAt({ 'a big': 7 })
    assert.deepEqual(dropped, ['big 7'])
  })
})
