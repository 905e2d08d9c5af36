// What the shared scenarios leave out: renewing, closing, several callers in an outage, and the
// reserve middleware.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { describe, test } from 'node:test'
import { reservationOf, responseHeaders } from 'cellserver'
import { rateLimit, reserve as forExpress } from 'cellserver/express'
import { reserve as forFastify } from 'cellserver/fastify'
import { reserve as forHono } from 'cellserver/hono'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { streamText } from 'hono/streaming'
import { Store } from '../dist/store.js'
import { apps } from './apps.mjs'
import {
  connected, countAllowed, eventually, inTurn, newLimiter, policyFile, request, startServer, times, until, usedOf,
} from './harness.mjs'
import { startNetwork } from './proxy.mjs'

const POLICIES = [
  'tokens all 1M/36500d window', 'streams open 4 concurrent lease 1h', 'brief open 1 concurrent lease 1s',
  'watched open 1 concurrent lease 1s shadow',
]
const budget = { name: 'budget', rule: '1000/36500d window' }
const tokens = { policy: 'tokens', cost: 2000 }

async function start(t, options) {
  const server = await startServer(t, policyFile(POLICIES))
  const network = await startNetwork(t, server.port)
  const dropped = []
  const onChargeDropped = (name, count, cause) => dropped.push(`${name} ${count} ${cause.code}`)
  const limiter = newLimiter(t, network.url, { onChargeDropped, ...options })
  await connected(limiter)
  const usage = key => Promise.all(['tokens', 'streams'].map(policy => usedOf(server, key, policy)))
  const fail = async state => {
    await network.set(state)
    await until(async () => (await limiter.check('probe', { ...budget, cost: 0 })).error)
  }
  return { server, network, limiter, dropped, fail, endsAt: (key, want) => eventually(async () => assert.deepEqual(await usage(key), want)) }
}

describe('reservations', { concurrency: 3 }, () => {
  for (const policy of ['brief', 'watched']) test(`a place in ${policy} is renewed, also after a failure, until it is settled`, async t => {
    const { server, network, limiter, fail } = await start(t)
    const calls = async () => Number(/cmdstat_cl.reserve:calls=(\d+)/.exec(await server.cli('INFO', 'commandstats'))[1])
    const reservation = await limiter.reserve('a', [policy, tokens])
    await until(async () => (await calls()) >= 3)
    await fail('down')
    await until(async () => (await usedOf(server, 'a', policy)) === 0)
    await network.set('up')
    await until(async () => (await usedOf(server, 'a', policy)) === 1)
    await reservation.settle(5)
    await eventually(async () => assert.deepEqual([await usedOf(server, 'a', policy), await usedOf(server, 'a', 'tokens')], [0, 5]))
  })

  test('a refused renewal is logged, and the tokens are still settled', async t => {
    const { server, limiter } = await start(t)
    const reservation = await limiter.reserve('a', ['brief', tokens])
    await server.cli('CL.ASSIGN', 'a', 'LIMIT', 'brief', 'open', '0 concurrent')
    await server.cli('CL.RESET', 'a', 'brief')
    await until(() => limiter.lines.some(line => line.includes('a renewal was refused')))
    assert.equal(reservation.signal.aborted, false)
    await reservation.settle(5)
    assert.equal(await usedOf(server, 'a', 'tokens'), 5)
  })

  test('concurrent calls in an outage get the local share of the places, and check is told of reserve', async t => {
    const { network, limiter, dropped, fail, endsAt } = await start(t, { localShare: 0.75 })
    const first = await limiter.reserve('a', 'streams', { cost: 50 })
    await fail('down')
    const others = await times(9, () => limiter.reserve('a', 'streams', { cost: 50 }))
    assert.equal(countAllowed(others.map(({ decision }) => decision)), 2)
    assert.deepEqual([others[8].decision.retryAfterMs, (await limiter.check('b', 'streams')).source], [1000, 'fail_closed'])
    assert.match(limiter.lines.join('\n'), /requests in flight needs reserve/)
    await (await limiter.reserve('a', { policy: 'brief', fallback: 'open' })).settle() // it is not known to have places
    for (const reservation of [first, ...others]) await reservation.settle(70)
    await network.set('up')
    await endsAt('a', [0, 0])
    await limiter.close()
    assert.deepEqual(dropped, [])
  })

  test('without the commands for tickets, a policy on places is a mistake, and the store counts the tokens', async t => {
    const { server, limiter, endsAt } = await start(t)
    await server.cli('ACL', 'SETUSER', 'default', '-cl.reserve')
    const { decision } = await limiter.reserve('a', [{ policy: 'streams', fallback: '1 concurrent' }, tokens])
    assert.deepEqual([decision.allowed, decision.overLimit], [false, false])
    assert.match(decision.error.message, /needs \+cl\.reserve/)
    const reservation = await limiter.reserve('a', tokens)
    await reservation.settle(5)
    await endsAt('a', [5, 0])
  })

  test('a settlement that may have arrived is not charged again by a store that lacks the command', async t => {
    const { server, network, limiter, dropped, endsAt } = await start(t)
    const reservation = await limiter.reserve('a', tokens)
    await network.set('replies lost')
    const settled = reservation.settle(2500)
    await endsAt('a', [2500, 0])
    await server.cli('ACL', 'SETUSER', 'default', '-cl.settle')
    await network.set('up')
    await settled
    await limiter.close()
    assert.deepEqual([await usedOf(server, 'a', 'tokens'), dropped], [2500, ['tokens 500 NOPERM']])
  })

  test('a charge to places is dropped, with an ID too', async t => {
    const { limiter, dropped } = await start(t)
    for (const options of [{}, { id: 'e' }]) assert.match((await limiter.charge('a', 'streams', 3, options)).error.message, /in flight/)
    assert.deepEqual(dropped, ['streams 3 ERR', 'streams 3 ERR'])
  })

  test('a limit keeps its own caller in charge, wait, reset and the headers', async t => {
    const { server, limiter } = await start(t)
    const both = [budget, { ...budget, key: 7n }, { policy: 'tokens:a/b', key: 'acme' }]
    await limiter.charge('a', both.slice(1), 600)
    const decision = await limiter.wait('a', both, { cost: { budget: 10 } })
    assert.deepEqual(decision.limits.map(({ key, remaining }) => `${key} ${remaining}`), ['a 990', '7 390', 'acme 999399'])
    assert.match(responseHeaders(decision).RateLimit, /^"budget";r=390;t=\d+;a=390;w=\d+, "tokens\/all";r=999399;t=\d+;a=999399;w=\d+$/)
    await limiter.reset('a', both.slice(1))
    assert.deepEqual(await server.cli('KEYS', '*budget*'), 'rl:{a}:budget:w/876000h')
    assert.equal(await usedOf(server, 'acme', 'tokens'), 0)
  })

  test('a cost that is wrong changes nothing', async t => {
    const { limiter, endsAt } = await start(t)
    const reservation = await limiter.reserve('a', ['streams', 'tokens', budget], { cost: { Tokens: 50, budget: 9 } })
    assert.throws(() => reservation.add(7), /could be for "tokens" or "budget", so name its limit, as in \{ "tokens": 7 \}/)
    reservation.add({ tokens: 3 })
    for (const cost of [new Map([['tokens', 1]]), [1], { tokens: undefined }, { tokens: 1, budget: -1 }, { tokens: Number.MAX_SAFE_INTEGER }]) {
      assert.throws(() => reservation.add(cost), /^TypeError: cellserver: a cost/)
    }
    await assert.rejects(limiter.reserve('a', 'tokens', { cost: { token: 1 } }), /names "token", but the call has only "tokens"/)
    reservation.signal.addEventListener('abort', () => reservation.add({ tokens: 1 }))
    await reservation.settle()
    await endsAt('a', [4, 0])
  })

  test('a cost without a name skips a limit on requests in flight only if the call shows that it is one', async t => {
    const { limiter, endsAt } = await start(t)
    const reservation = await limiter.reserve('a', ['streams', 'tokens'], { cost: 50 })
    await assert.rejects(reservation.settle(7), /could be for "streams" or "tokens"/)
    await reservation.settle({ tokens: 0 })
    await (await limiter.reserve('a', [{ policy: 'streams', fallback: '5 concurrent' }, 'tokens'], { cost: 50 })).settle(7)
    await endsAt('a', [7, 0])
  })

  test('a proxy that accepts and closes loses no charge', async t => {
    const { network, limiter, dropped, fail, endsAt } = await start(t)
    const reservation = await limiter.reserve('a', tokens)
    await fail('closing')
    await inTurn(10, () => limiter.charge('a', 'tokens', 100))
    await reservation.settle(5)
    await network.set('up')
    await endsAt('a', [1005, 0])
    assert.deepEqual(dropped, [])
  })

  test('close does not wait for the timeout of a stalled store, and reports what is in flight', async t => {
    const { network, limiter, dropped } = await start(t, { timeoutMs: 3_600_000 })
    const reservation = await limiter.reserve('a', ['streams', tokens])
    reservation.add(9000)
    await network.set('stalled')
    const calls = [limiter.charge('a', budget, 7), limiter.check('a', budget), limiter.reserve('a', { ...budget, cost: 20 })]
    await limiter.close()
    assert.deepEqual(dropped.toSorted(), ['budget 1 CLOSED', 'budget 20 CLOSED', 'budget 7 CLOSED', 'tokens 7000 CLOSED'])
    assert.equal(reservation.signal.aborted, true)
    assert.equal((await Promise.all(calls))[1].source, 'local')
    await (await limiter.reserve('b', budget)).settle(3)
    assert.equal(dropped.at(-1), 'budget 3 CLOSED')
  })

  test('close settles a reservation that is being decided', async t => {
    const { limiter, dropped, endsAt } = await start(t)
    const reserving = limiter.reserve('a', ['streams', tokens])
    await limiter.close()
    await endsAt('a', [2000, 0])
    await (await reserving).settle(2500)
    assert.deepEqual(dropped, ['tokens 500 CLOSED'])
  })
})

test('15,000 concurrent calls are all decided by the store', async t => {
  const { limiter } = await start(t)
  const decisions = await times(15_000, () => limiter.check('a', budget))
  assert.deepEqual([countAllowed(decisions), decisions.some(({ error }) => error)], [1000, false])
})

test('CROSSSLOT from a store that was not known to be a cluster splits the call', async t => {
  const server = await startServer(t, [...policyFile(POLICIES), '--cluster-enabled', 'yes'])
  await server.cli('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)
  const limiter = newLimiter(t, server.url)
  await connected(limiter)
  t.mock.method(Store.prototype, 'isCluster', async () => false)
  await (await limiter.reserve('a', [tokens, { ...tokens, key: 'b' }])).settle(5)
  assert.deepEqual([await usedOf(server, 'a', 'tokens'), await usedOf(server, 'b', 'tokens')], [5, 5])
})

describe('the reserve middleware', { concurrency: 2 }, () => {
  const layer = (key, options) => ({ reserve: [['streams', tokens], { key: () => key, ...options }] })
  const add = cost => req => reservationOf(req).add(cost)
  const untilAborted = req => once(reservationOf(req).signal, 'abort')
  const listen = async (t, server) => {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    return server.address().port
  }

  for (const [name, app] of Object.entries(apps)) test(name, async t => {
    const { limiter, dropped, endsAt } = await start(t)
    const port = await listen(t, await app(limiter, {
      '/ends': [layer('ends'), add(750)],
      '/silent': [layer('silent', { cost: async () => ({ tokens: 40 }) })],
      '/throws': [layer('throws'), add(30), async () => { throw Object.assign(new Error(), { expected: true }) }],
      '/refused': [layer('refused'), [{ name: 'none', rule: '0/1d' }]],
      '/exempt': [{ reserve: [() => [], { cost: { tokens: 5 } }] }, add({ tokens: 1 })],
      '/waits': [layer('waits'), add(10), untilAborted],
    }))
    for (const [key, status, cost] of [['ends', 200, 750], ['silent', 200, 40], ['throws', 200, 30], ['refused', 429, 0], ['exempt', 200, 0]]) {
      assert.equal((await request(port, `/${key}`)).status, status, key)
      await endsAt(key, [cost, 0])
    }

    // Of these pipelined requests, only the first has the socket when the client hangs up.
    const socket = net.connect(port, '127.0.0.1')
    socket.write('GET /waits HTTP/1.1\r\nHost: h\r\n\r\n'.repeat(4))
    await endsAt('waits', [8000, 4])
    const { status, headers } = await request(port, '/waits')
    assert.deepEqual([status, headers['x-ratelimit-limit'], headers['x-ratelimit-reset']], [429, '4', undefined])
    assert.match(headers['retry-after'], /^[12]$/)
    assert.match(headers['ratelimit-policy'], /^"streams\/open";q=4;qu="concurrent-requests", /)
    assert.match(headers.ratelimit, /^"streams\/open";r=0;t=1;a=0;w=1, /)
    socket.destroy()
    await endsAt('waits', [40, 0])
    assert.deepEqual(dropped, [])
  })

  test('Fastify over HTTP/2, and with inject', async t => {
    const { limiter, endsAt } = await start(t)
    const app = Fastify({ http2: true }).addHook('onRequest', forFastify(limiter, ['streams', tokens], { key: req => req.url }))
    app.get('/ends', async req => (add(750)(req), ''))
    app.get('/waits', async req => (add(10)(req), untilAborted(req)))
    await app.inject('/ends')
    await endsAt('/ends', [750, 0])
    const session = http2.connect(`http://127.0.0.1:${await listen(t, app.server)}`)
    t.after(() => session.destroy())
    const stream = session.request({ ':path': '/waits' })
    await endsAt('/waits', [2000, 1])
    stream.close(http2.constants.NGHTTP2_CANCEL)
    await endsAt('/waits', [10, 0])
  })

  test('Hono without the response of Node', async t => {
    const { limiter, endsAt } = await start(t)
    const app = new Hono().onError((error, c) => c.text('failed', 500))
      .use(forHono(limiter, ['streams', tokens], { key: c => c.req.query('key') }), (c, next) => (add(10)(c), next()))
      .get('/text', c => c.text('hello'))
      .get('/empty', c => c.body(null, 204))
      .get('/throws', () => { throw new Error() })
      .get('/breaks', c => c.body(new ReadableStream({ pull: controller => controller.error(new Error()) })))
      .get('/streams', c => streamText(c, async stream => {
        await stream.write('a')
        add(5)(c)
      }))
      .get('/waits', c => streamText(c, () => untilAborted(c)))
    for (const [key, cost] of [['text', 10], ['empty', 10], ['throws', 10], ['breaks', 10], ['streams', 15]]) {
      const response = await app.request(`/${key}?key=${key}`)
      assert.match(response.headers.get('ratelimit'), /"streams\/open";r=3/)
      if (key === 'streams') assert.equal(await response.text(), 'a')
      await endsAt(key, [cost, 0])
    }
    const controller = new AbortController()
    const [cancelled] = await inTurn(2, i => app.request('/waits?key=waits', { signal: i ? controller.signal : undefined }))
    await app.request('/waits?key=waits', { method: 'HEAD' })
    await endsAt('waits', [4010, 2])
    controller.abort()
    await cancelled.body.cancel()
    await endsAt('waits', [30, 0])
  })

  test('wrong settings are errors at the start', t => {
    const limiter = newLimiter(t, undefined)
    for (const cost of [-1, '5', { token: 5 }]) assert.throws(() => forExpress(limiter, 'tokens', { cost }), /^TypeError: cellserver: a cost/)
    assert.throws(() => rateLimit(limiter, 'tokens', { cost: 5 }), /unknown option "cost"/)
    assert.throws(() => reservationOf({}), /a route with the reserve middleware/)
  })
})
