// Mistakes in the setup, beyond the shared cases of table.test.mjs and outages.test.mjs.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import net from 'node:net'
import { describe, test } from 'node:test'
import { reservationOf } from 'cellserver'
import { rateLimit, reserve } from 'cellserver/hono'
import { Hono } from 'hono'
import { inTurn, newLimiter, policyFile, startSentinel, startServer, startTlsServer, times } from './harness.mjs'

const limit = { name: 'api', rule: '100/1h' }
const sourceOf = async (limiter, limits = limit) => (await limiter.check('a', limits)).source

/** Returns the status of a request through a proxy at 10.0.0.1. */
async function proxied(middleware, handler = c => c.text('')) {
  const env = { incoming: { socket: { remoteAddress: '::ffff:10.0.0.1' } } }
  const response = await new Hono().get('/', middleware, handler).request('/', { headers: { 'x-forwarded-for': '203.0.113.7' } }, env)
  await response.text()
  return response.status
}

describe('mistakes', { concurrency: true }, () => {
  test('an unlisted proxy matters only if a limit counts the address, also without a URL', async t => {
    const limiter = newLimiter(t, undefined)
    for (const [status, limits, options] of [
      [503, limit], [503, limit, { header: 'x-user' }], [503, limit, { key: (_, address) => Buffer.from(`ip:${address}`) }],
      [503, [{ ...limit, fail: 'open' }, { ...limit, key: 'all' }]], [200, { ...limit, fail: 'open' }],
      [200, { ...limit, key: 'all' }], [200, limit, { key: () => 'user' }], [200, () => []],
    ]) assert.equal(await proxied(rateLimit(limiter, limits, options)), status, JSON.stringify([limits, options]))
    assert.match(limiter.lines.slice(1).join('\n'), /^cellserver: the setup is wrong.*trustedProxies: \['10\.0\.0\.1'\].*trustedProxies: \[\].*$/)
  })

  test('an empty list of proxies logs nothing', async t => {
    const limiter = newLimiter(t, (await startServer(t)).url)
    assert.deepEqual([await proxied(rateLimit(limiter, limit, { trustedProxies: [] })), limiter.lines], [200, []])
  })

  test('a policy that is known to fail open passes an unlisted proxy, and nothing is charged', async t => {
    const server = await startServer(t, policyFile(['soft month 100/month fail open']))
    const limiter = newLimiter(t, server.url)
    let reservation
    const send = () => proxied(reserve(limiter, 'soft'), c => ((reservation = reservationOf(c)), c.text('')))
    assert.equal(await send(), 503)
    await limiter.check('other', 'soft')
    assert.equal(await send(), 200)
    await reservation.settle(50)
    await limiter.close()
    assert.equal(await server.cli('DBSIZE'), '1')
  })

  test('a policy works as soon as the server has it, also among others', async t => {
    const args = policyFile(['api calls 100/1h'])
    const server = await startServer(t, args)
    const limiter = newLimiter(t, server.url)
    const limits = ['api', { policy: 'late', fallback: '5/1h' }]
    assert.equal(await sourceOf(limiter, limits), 'fail_closed')
    assert.equal(await server.cli('DBSIZE'), '0')
    writeFileSync(args[1], 'api calls 100/1h\nlate calls 5/1h\n')
    await server.cli('CL.POLICY', 'LOAD')
    assert.equal(await sourceOf(limiter, limits), 'store')
  })

  test('names from requests fill neither the memory nor the log of errors', async t => {
    const errors = []
    const limiter = newLimiter(t, (await startServer(t)).url, { logger: { warn: assert.fail, error: line => errors.push(line) } })
    const sources = await times(1001, i => sourceOf(limiter, { policy: `p${i}`, fallback: '5/1h' }))
    assert.deepEqual([sources.lastIndexOf('fail_closed'), sources.at(-1), errors.length], [999, 'local', 16])
  })

  test('a missing client certificate is a mistake', async t => {
    const { tlsPort, tls: { ca } } = await startTlsServer(t)
    const { source, error } = await newLimiter(t, `rediss://localhost:${tlsPort}`, { tls: { ca } }).check('a', limit)
    assert.equal(source, 'fail_closed', error.message)
    assert.match(error.message, /client certificate/)
  })

  test('a peer that only closes or resets is an outage, and one that sends another protocol a mistake', async t => {
    for (const [source, scheme, answer] of [
      ['local', 'rediss', socket => socket.end()], ['local', 'rediss', socket => socket.resetAndDestroy()],
      ['local', 'redis', socket => socket.end()], ['fail_closed', 'redis', socket => socket.end('\x15\x03\x03')],
    ]) {
      const listener = net.createServer(socket => socket.on('error', () => {}).once('data', () => answer(socket)))
      await once(listener.listen(0, '127.0.0.1'), 'listening')
      t.after(() => listener.close())
      const limiter = newLimiter(t, `${scheme}://127.0.0.1:${listener.address().port}`)
      assert.deepEqual(await inTurn(2, () => sourceOf(limiter)), [source, source], `${scheme} ${answer}`)
    }
  })

  test('a master that the Sentinels do not know is a mistake', async t => {
    const { url } = await startSentinel(t)
    assert.equal(await sourceOf(newLimiter(t, `${url}-typo`)), 'fail_closed')
  })
})
