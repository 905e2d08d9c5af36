// What a process learns for an outage, and what it sends first afterwards.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { withServer } from 'cellserver/testing'
import { Rejection } from '../dist/error.js'
import { Store } from '../dist/store.js'
import { countAllowed, folder, inTurn, newLimiter, pathWithServer, policyFile, startServer, times, until, usedOf } from './harness.mjs'

const LINES = ['api month 10/month', 'tok month 1000/month fail closed', 'streams open 2 concurrent']

describe('on a real server', { concurrency: true }, () => {
  test('callers with assignments teach the policies, and leave no key for nobody', async t => {
    const server = await startServer(t, policyFile(LINES))
    await server.cli('CL.ASSIGN', 'alice', 'EXEMPT')
    const limiter = newLimiter(t, server.url)
    await limiter.check('alice', ['api', 'tok'])
    await (await limiter.reserve('alice', 'streams')).settle()
    await until(async () => await server.cli('KEYS', '*nobody*') === '')
    assert.doesNotMatch(await server.cli('INFO', 'errorstats'), /errorstat_/)
    await server.kill()
    assert.equal((await limiter.check('bob', { policy: 'tok', fallback: '5/1h' })).source, 'fail_closed')
    assert.equal(countAllowed(await inTurn(12, () => limiter.check('bob', 'api'))), 10)
    assert.equal(countAllowed(await inTurn(3, async () => (await limiter.reserve('bob', 'streams')).decision)), 2)
  })

  test("learning fails no application's test", async () => {
    process.env.PATH = pathWithServer()
    await withServer(policyFile(LINES)[1], async ({ limiter, send }) => {
      await send('CL.ASSIGN', 'alice', 'EXEMPT')
      await (await limiter.reserve('alice', ['streams', 'api'])).settle()
      await limiter.check('alice', 'tok')
    })
  })

  for (const [name, call] of Object.entries({
    'a rule': limiter => limiter.check('a', { name: 'api', rule: '10/month' }),
    'a policy': limiter => limiter.check('a', 'api'),
    'several callers': limiter => limiter.check('a', ['api', { name: 'all', rule: '1M/month', key: 'all' }]),
    'a reservation': limiter => limiter.reserve('a', 'api').then(async ({ decision, settle }) => (await settle(), decision)),
  })) {
    test(`no call with ${name} overtakes the usage of an outage`, async t => {
      const args = policyFile(LINES)
      const first = await startServer(t, args)
      const limiter = newLimiter(t, first.url)
      await limiter.check('other', 'api')
      await first.kill()
      await until(async () => (await limiter.check('other', 'api', { cost: 0 })).error?.code === 'ECONNREFUSED')
      assert.equal(countAllowed(await inTurn(12, () => call(limiter))), 10)

      const starting = startServer(t, args, first.port)
      for (let decisions = []; !decisions.some(({ error }) => !error); await nextTurn()) {
        decisions = await times(5, () => call(limiter))
        assert.equal(countAllowed(decisions), 0)
      }
      const [caller, limit] = name === 'a rule' ? ['rl:{a}:api:w/month', '10/month'] : ['a', 'api']
      assert.equal(await usedOf(await starting, caller, limit), 10)
    })
  }
})

test('a process asks once a second, only for what replies do not tell, and not for a minute after NOPERM', async t => {
  let [now, assigned, isDenied] = [1e12, 0, false]
  const asked = []
  t.mock.method(Date, 'now', () => now)
  t.mock.method(Store.prototype, 'send', async ({ command, args }) => {
    const isLearning = command === 'cl.charge'
    if (isLearning) asked.push(args.join(' '))
    if (isLearning && isDenied) throw new Rejection('NOPERM', 'NOPERM no')
    return [0, 0, -1, [['api', 'calls', '10/1h', 'local', 0, 0, 10, 9, -1, 1000, isLearning ? 0 : assigned, 0]]]
  })
  const limiter = newLimiter(t, `unix://${folder()}/none`)
  const askedAfter = async (ms, policy) => {
    now += ms
    await times(3, () => limiter.check('a', policy))
    await nextTurn()
    return asked.splice(0)
  }
  assert.deepEqual([await askedAfter(0, 'api'), await askedAfter(5000, 'api'), await askedAfter(999, 'api:pro')], [[], [], []])
  assert.deepEqual(await askedAfter(1, 'api:pro'), ['a:cellserver-nobody api 0'])
  assigned = 1
  assert.deepEqual(await askedAfter(1000, 'api:pro'), ['a:cellserver-nobody api:pro 0', 'a:cellserver-nobody api 0'])
  isDenied = true
  assert.equal((await askedAfter(1000, 'api')).length, 1)
  assert.deepEqual([await askedAfter(59_000, 'api:pro'), (await askedAfter(1000, 'api')).length, limiter.lines], [[], 1, []])
})
