// The middleware among the application's own: who the caller is, and how a refusal is answered.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import net from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { rateLimit as forExpress } from 'cellserver/express'
import { rateLimit as forFastify } from 'cellserver/fastify'
import { rateLimit as forHono } from 'cellserver/hono'
import express from 'express'
import { rateLimit as expressRateLimit } from 'express-rate-limit'
import express4 from 'express4'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { fieldKey } from '../dist/field.js'
import { apps } from './apps.mjs'
import { folder, inTurn, newLimiter, request, startServer, until } from './harness.mjs'

const two = { name: 'two', rule: '2/1d log' }
const none = { name: 'none', rule: '0/1d' }
const statuses = responses => responses.map(response => response.status)
const userKey = value => fieldKey('x-user', value, '127.0.0.1')

async function listen(t, server, ...place) {
  await once(server.listen(...(place.length > 0 ? place : [0, '127.0.0.1'])), 'listening')
  t.after(() => server.close())
  return server.address().port
}

/** Sets or removes a header of the request, in each framework's way. */
function setHeader(request, name, value) {
  const headers = request.env && request.req.raw.headers
  if (!headers) request.headers = { ...request.headers, [name]: value }
  else if (value === undefined) headers.delete(name)
  else headers.set(name, value)
}

const ownRefusal = {
  express: (req, res, decision) => { setImmediate(() => res.set('retry-after', '7').json({ who: decision.key })) },
  fastify: async (request, reply, decision) => (reply.header('retry-after', '7'), { who: decision.key }),
  hono: (c, decision) => c.json({ who: decision.key }, { headers: { 'retry-after': '7' } }),
}

describe('middleware', { concurrency: true }, () => {
  for (const [name, app] of Object.entries(apps)) test(name, async t => {
    const store = await startServer(t)
    const serve = async (t, routes, ...place) => {
      await store.cli('FLUSHALL')
      const limiter = newLimiter(t, store.url)
      const handled = []
      const port = await listen(t, await app(limiter, routes, decision => handled.push(decision?.key)), ...place)
      return { port, handled, lines: limiter.lines, get: (path, headers) => request(port, path, { headers }) }
    }

    await t.test('keys a header by what the application sees', async t => {
      const limit = [two, { header: 'X-User' }]
      const { get, handled } = await serve(t, {
        '/replaced': [request => setHeader(request, 'x-user', 'Doe, Jane'), limit],
        '/removed': [request => setHeader(request, 'x-user', undefined), limit],
        '/repeated': [limit],
      })
      for (const path of ['/replaced', '/removed']) {
        assert.deepEqual(statuses(await inTurn(4, i => get(path, { 'x-user': i % 2 ? `u${i}` : [`u${i}`, 'x'] }))), [200, 200, 429, 429])
      }
      assert.deepEqual(statuses(await inTurn(3, i => get('/repeated', { 'x-user': ['a, b', ...Array(i).fill('')] }))), [200, 200, 429])
      assert.deepEqual([...new Set(handled)], [userKey('Doe, Jane'), 'x-user@127.0.0.1', userKey('a, b')])
    })

    await t.test('keeps a request whose peer is gone from the handler', async t => {
      let arrive
      let ended = 0
      const slowly = async (request, incoming, outgoing) => {
        const closed = new Promise(resolve => incoming.socket.on('close', resolve))
        const end = outgoing.end.bind(outgoing)
        outgoing.end = (...args) => (ended++, end(...args))
        arrive()
        await closed
      }
      const { port, handled } = await serve(t, {
        '/address': [slowly, [two, { trustUnixSocket: true }]],
        '/made': [slowly, [two, { key: (request, address) => `mail:${address}` }]],
        '/exempt': [slowly, [() => []]],
      })
      for (const path of ['/address', '/made', '/exempt']) {
        for (const hangUp of ['destroy', 'resetAndDestroy']) {
          const socket = net.connect(port, '127.0.0.1')
          socket.write(`GET ${path} HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n`)
          await new Promise(resolve => { arrive = resolve })
          socket[hangUp]()
        }
      }
      await until(() => ended === 6)
      assert.deepEqual(handled, ['unknown', 'unknown']) // those that are exempt
      assert.equal(await store.cli('DBSIZE'), '0')
    })

    await t.test('knows the address of a request that was read in part', async t => {
      const peek = async (request, incoming) => {
        const chunks = incoming[Symbol.asyncIterator]()
        await chunks.next()
        await chunks.return()
      }
      const { port } = await serve(t, { '/': [peek, [two]] })
      assert.equal((await request(port, '/', { headers: { 'content-length': 1 }, body: 'x' })).text, '127.0.0.1')
    })

    await t.test('takes any usual ID as a key, and the default for none', async t => {
      const uuid = crypto.randomUUID()
      const ids = [7, 2n ** 64n, uuid, Buffer.from('b'), null, undefined, '', Buffer.alloc(0), 0]
      const { get } = await serve(t, Object.fromEntries(ids.map((id, i) => [`/${i}`, [[{ ...two, rule: '9/1d' }, { key: async () => id }]]])))
      assert.deepEqual(await inTurn(ids.length, async i => (await get(`/${i}`)).text),
        ['7', '18446744073709551616', uuid, 'b', ...Array(4).fill('127.0.0.1'), '0'])
    })

    await t.test('keeps the asynchronous context', async t => {
      const storage = new AsyncLocalStorage()
      const seen = []
      const server = await app(newLimiter(t, store.url), { '/': [[two, { key: () => storage.getStore() }]] },
        decision => seen.push([decision.key, storage.getStore()]))
      const outer = http.createServer((req, res) => storage.run(req.headers['x-id'], () => server.emit('request', req, res)))
      const port = await listen(t, outer)
      await Promise.all(['a', 'b'].map(id => request(port, '/', { headers: { 'x-id': id } })))
      assert.deepEqual(seen.sort(), [['a', 'a'], ['b', 'b']])
    })

    await t.test('logs an ignored X-Forwarded-For once, if the key has the address', async t => {
      const headers = { 'x-forwarded-for': '127.0.0.1' }
      const { get, lines } = await serve(t, {
        '/user': [[two, { key: () => 'user' }]],
        '/trusted': [[two, { trustedProxies: ['127.0.0.1'] }]],
        '/elsewhere': [[two, { trustedProxies: ['10.0.0.0/8'], header: 'x-user' }]],
        '/plain': [[two]],
      })
      await get('/user', headers)
      await get('/trusted', headers)
      assert.deepEqual(lines, [])
      await get('/elsewhere', headers)
      assert.match(lines.join('\n'), /^cellserver: X-Forwarded-For is ignored.* add 127\.0\.0\.1 to trustedProxies.*$/)
      await get('/plain', headers)
      assert.equal(lines.length, 1)
    })

    await t.test('says that the clients of a Unix socket share a limit', async t => {
      const socketPath = join(folder(), 'socket')
      const { lines } = await serve(t, { '/': [[two]] }, socketPath)
      await request(0, '/', { socketPath })
      await request(0, '/', { socketPath, headers: { 'x-forwarded-for': '192.0.2.1' } })
      assert.match(lines.join('\n'), /^cellserver: requests have no address.* set trustUnixSocket.*\n.*trustUnixSocket: true.*$/)
    })

    await t.test('an array of limits gives the longest wait, and a refusal takes nothing', async t => {
      const { get } = await serve(t, { '/': [[[{ name: 'many', rule: '100/1d log' }, { name: 'short', rule: '2/1h log' }, two]]] })
      const { headers } = (await inTurn(5, () => get('/'))).at(-1)
      assert.ok(headers['retry-after'] > 80_000)
      assert.match(headers.ratelimit, /^"many";r=98;/)
    })

    await t.test('lets the application word a refusal, and never reaches the handler then', async t => {
      const fail = error => () => Promise.reject(error)
      const { get, handled } = await serve(t, {
        '/own': [[two, { onRefusal: ownRefusal[name.replace('4', '')] }]],
        '/thrown': [[two, { onRefusal: fail(Object.assign(new Error(), { expected: true })) }]],
        '/falsy': [[none, { onRefusal: fail(false) }]],
        '/key': [[two, { key: fail('') }]],
      })
      const [, , own] = await inTurn(3, () => get('/own'))
      const thrown = await get('/thrown')
      assert.deepEqual([own.text, own.headers['retry-after'], thrown.text], ['{"who":"127.0.0.1"}', '7', 'the error handler'])
      assert.match(own.headers['content-type'], /^application\/json/)
      assert.ok(thrown.headers['retry-after'] > 80_000)
      for (const { status, headers } of [own, thrown]) {
        assert.deepEqual([status, headers['cache-control'], headers['x-ratelimit-remaining']], [429, 'no-store', '0'])
      }
      for (const path of ['/falsy', '/key']) assert.ok((await get(path)).status >= 429)
      assert.equal(handled.length, 2)
    })
  })
})

describe('one framework', { concurrency: true }, () => {
  const limiterFor = async t => newLimiter(t, (await startServer(t)).url)

  for (const [name, create] of Object.entries({ express, express4 })) {
    test(`${name} decides anew on each dispatch of one request`, async t => {
      const app = create()
      const onRefusal = (req, res) => res.locals.done(429)
      app.get('/item', forExpress(await limiterFor(t), two, { onRefusal }), (req, res) => res.locals.done(200))
      app.get('/batch', async (req, res) => res.json(await inTurn(5, () => new Promise(done => {
        Object.assign(res.locals, { done })
        app(Object.assign(req, { url: '/item' }), res)
      }))))
      assert.equal((await request(await listen(t, http.createServer(app)), '/batch')).text, '[200,200,429,429,429]')
    })

    test(`${name} limits a response whose headers were sent before`, async t => {
      const flush = (req, res, next) => (res.flushHeaders(), next())
      const app = create().get('/', flush, forExpress(await limiterFor(t), two), (req, res) => res.end('events'))
      const url = `http://127.0.0.1:${await listen(t, http.createServer(app))}`
      const texts = await inTurn(3, () => fetch(url).then(response => response.text()).catch(() => 'cut off'))
      assert.deepEqual(texts, ['events', 'events', 'cut off'])
    })

    test(`${name} beside express-rate-limit`, async t => {
      const limiter = await limiterFor(t)
      const app = create()
      const theirs = (standardHeaders, identifier, limit = 9) => expressRateLimit({ standardHeaders, identifier, limit, windowMs: 3e8 })
      const ours = name => forExpress(limiter, { ...two, name })
      const ok = (req, res) => res.send('ok')
      app.get('/8', theirs('draft-8', 'a'), theirs('draft-8', 'b', 3), ours('8'), ok)
      app.get('/7', theirs('draft-7'), ours('7'), ok)
      app.get('/6', theirs('draft-6'), ours('6'), ok)
      app.get('/after', ours('after'), theirs('draft-8', 'a'), ok)
      const port = await listen(t, http.createServer(app))
      for (const [path, field] of Object.entries({
        '/8': /^"a"; r=6; t=\d+, "b"; r=0; t=\d+, "8";r=0;t=\d+;a=0;w=\d+$/,
        '/7': /^limit=9, remaining=6, reset=\d+$/,
        '/6': /^"6";r=0;t=\d+;a=0;w=\d+$/,
        '/after': /^"after";r=0;t=\d+;a=0;w=\d+$/,
      })) {
        const responses = await inTurn(3, () => request(port, path))
        const { headers } = responses[2]
        assert.deepEqual([statuses(responses), headers['x-ratelimit-remaining']], [[200, 200, 429], '0'])
        assert.match(headers.ratelimit, field)
        assert.equal(headers['retry-after'] > 200_000, path === '/8') // only there is their limit used up too
      }
    })
  }

  test('Fastify decides anew on each dispatch, and sends one refusal', async t => {
    const app = Fastify()
    app.addHook('onSend', () => new Promise(resolve => setImmediate(resolve)))
    const onRefusal = (request, reply) => { reply.send('later') }
    app.get('/item', { preHandler: forFastify(await limiterFor(t), two, { onRefusal }) }, async () => 'item')
    app.get('/batch', ({ headers }) => inTurn(4, async () => (await app.inject({ url: '/item', headers })).body))
    assert.deepEqual((await app.inject('/batch')).json(), ['item', 'item', 'later', 'later'])
  })

  test('Fastify over HTTP/2 has the address, the first line of a header, and no peer that is gone', async t => {
    const limiter = await limiterFor(t)
    const app = Fastify({ http2: true })
    const handled = []
    let arrive
    let answered
    const slowly = request => new Promise(resolve => {
      request.raw.stream.on('close', resolve)
      arrive()
    })
    app.addHook('onSend', async (request, reply) => { answered?.(reply.statusCode) })
    const limit = forFastify(limiter, two, { header: 'x-user', key: (request, key) => (handled.push(key), key) })
    app.get('/', { onRequest: limit }, async () => '')
    app.get('/slow', { onRequest: [slowly, limit] }, async () => '')
    await app.ready()
    const client = http2.connect(`http://127.0.0.1:${await listen(t, app.server)}`)
    t.after(() => client.destroy())
    for (const headers of [{}, { 'x-user': ['a', 'b'] }]) await client.request(headers).toArray()
    client.request({ ':path': '/slow' }).on('error', () => {})
    await new Promise(resolve => { arrive = resolve })
    client.destroy()
    assert.equal(await new Promise(resolve => { answered = resolve }), 400)
    assert.deepEqual(handled, ['x-user@127.0.0.1', userKey('a')])
  })

  test('Hono decides anew on each dispatch, and finds the socket under env.server', async t => {
    const app = new Hono()
    app.get('/item', forHono(await limiterFor(t), two), c => c.text('item'))
    app.get('/batch', async c => c.json(statuses(await inTurn(4, () => app.request('/item', c.req.raw, c.env)))))
    const from = remoteAddress => app.request('/batch', {}, { server: { incoming: { socket: { remoteAddress } } } })
    for (const address of ['192.0.2.1', '192.0.2.2']) assert.deepEqual(await (await from(address)).json(), [200, 200, 429, 429])
  })

  // The adapters for AWS Lambda pass no socket, or a stand-in with the whole header as its address.
  for (const [platform, envOf] of Object.entries({
    'no socket': () => ({ event: {} }),
    'a socket whose address is none': remoteAddress => ({ incoming: { socket: { remoteAddress } } }),
  })) {
    test(`Hono tells the clients of a platform apart that passes ${platform}`, async t => {
      for (const trustUnixSocket of [false, true]) {
        const limiter = newLimiter(t, undefined)
        const app = new Hono().use(forHono(limiter, two, { trustedProxies: ['192.0.2.0/24'], trustUnixSocket })).get('/', c => c.text(''))
        const from = hops => app.request('/', { headers: { 'x-forwarded-for': hops } }, envOf(hops))
        const clients = await inTurn(3, i => from(`198.51.100.${i}, 192.0.2.9`))
        const disguises = await inTurn(3, i => from(`198.51.100.${i}, 203.0.113.7, 192.0.2.9`))
        assert.deepEqual([statuses(clients)[2], statuses(disguises)[2]], [trustUnixSocket ? 200 : 429, 429])
        assert.equal(limiter.lines.some(line => line.includes('set trustUnixSocket')), !trustUnixSocket)
      }
    })
  }

  test('Hono on another runtime gives no new key for a repeated header', async t => {
    const app = new Hono().use(forHono(await limiterFor(t), two, { header: 'x-user' })).get('/', c => c.text(''))
    const responses = await inTurn(3, i => app.request('/', { headers: [['x-user', 'a'], ...Array(i).fill(['x-user', 'b'])] }))
    assert.deepEqual(statuses(responses), [200, 200, 429])
  })

  test('Hono adds the fields to any refusal, and to those of another limiter', async t => {
    const limiter = await limiterFor(t)
    const app = new Hono().onError(() => new Response('error', { status: 418 }))
    app.use((c, next) => (c.header('RateLimit', '"theirs";r=5'), next()))
    app.get('/redirect', forHono(limiter, none, { onRefusal: () => Response.redirect('http://localhost/later') }))
    app.get('/thrown', forHono(limiter, none, { onRefusal: () => Promise.reject(new Error()) }))
    app.get('/usual', forHono(limiter, none, { onRefusal: () => {} }))
    for (const [path, status] of Object.entries({ '/redirect': 302, '/thrown': 418, '/usual': 429 })) {
      const response = await app.request(path)
      assert.deepEqual([response.status, response.headers.get('ratelimit')], [status, '"theirs";r=5, "none";r=0;a=0'])
    }
  })

  test('values that authentication sets keep their keys apart in any script', () => {
    assert.notEqual(userKey('\u0141'), userKey('A'))
  })
})
