// The handler and outer middleware see the request that they would see without a limit.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createAdaptorServer } from '@hono/node-server'
import * as forExpress from 'cellserver/express'
import * as forFastify from 'cellserver/fastify'
import * as forHono from 'cellserver/hono'
import express from 'express'
import express4 from 'express4'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { routePath } from 'hono/route'
import { newLimiter, request, startServer } from './harness.mjs'

const UPLOAD = 'x'.repeat(500_000) // more than a socket buffers while the limiter decides
const trace = new AsyncLocalStorage()
const answer = (body, id) => `${body.length} bytes for ${id} in ${trace.getStore()}`

// Each returns a server whose outer middleware starts a trace, and gives report what it sees at the end.
const inExpress = create => (limits, report) => {
  const app = create().use((req, res, next) => {
    res.on('finish', () => report(req.route.path, req.params.id, req))
    trace.run(req.url, next)
  })
  for (const limit of limits(forExpress)) app.use(limit)
  return http.createServer(app.post('/users/:id', async (req, res) => res.end(answer(await text(req), req.params.id))))
}

function inHono(limits, report) {
  const app = new Hono().use(async (c, next) => {
    await trace.run(c.req.path, next)
    report(routePath(c, -1), c.req.path.at(-1), c.req.raw)
  })
  for (const limit of limits(forHono)) app.use(limit)
  return app.post('/users/:id', async c => c.text(answer(await c.req.text(), c.req.param('id'))))
}

const servers = {
  express: inExpress(express),
  express4: inExpress(express4),
  async fastify(limits, report) {
    const app = Fastify()
    app.addHook('onRequest', (request, reply, done) => trace.run(request.url, done))
    app.addHook('onResponse', async request => report(request.routeOptions.url, request.params.id, request))
    for (const limit of limits(forFastify)) app.addHook('onRequest', limit)
    await app.post('/users/:id', async request => answer(request.body, request.params.id)).ready()
    return app.server
  },
  hono: (limits, report) => createAdaptorServer(inHono(limits, report)),
  "hono without Node's response": (limits, report) => {
    const app = inHono(limits, report)
    return createAdaptorServer({ fetch: request => app.fetch(request) })
  },
}

test('the body, the route and the async context are as without a limit', async t => {
  const limiter = newLimiter(t, (await startServer(t)).url)
  const options = { key: () => 'ada' }
  const both = adapter => [adapter.rateLimit(limiter, { name: 'calls', rule: '1000/1d' }, options), adapter.reserve(limiter, { name: 'cost', rule: '1000/1d' }, options)]
  for (const [name, create] of Object.entries(servers)) await t.test(name, async t => {
    const observe = async limits => {
      const reports = { 1: Promise.withResolvers(), 2: Promise.withResolvers() }
      const server = await create(limits, (route, id, req) => reports[id].resolve({ route, properties: Object.keys(req).sort() }))
      await once(server.listen(0, '127.0.0.1'), 'listening')
      t.after(() => server.close())
      // Two at once, since the replies to both can arrive in one read from the store.
      return Promise.all([1, 2].map(async id => {
        const { text } = await request(server.address().port, `/users/${id}`, { method: 'POST', headers: { 'content-type': 'text/plain' }, body: UPLOAD })
        assert.equal(text, `${UPLOAD.length} bytes for ${id} in /users/${id}`)
        return reports[id].promise
      }))
    }
    const want = await observe(() => [])
    assert.equal(want[0].route, '/users/:id')
    assert.deepEqual(await observe(both), want)
  })
})
