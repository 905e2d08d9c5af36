// An allowed request gets the response of the bare framework, plus the quota fields.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import http from 'node:http'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { createAdaptorServer } from '@hono/node-server'
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response'
import { rateLimit as forExpress } from 'cellserver/express'
import { rateLimit as forFastify } from 'cellserver/fastify'
import { rateLimit as forHono } from 'cellserver/hono'
import express from 'express'
import express4 from 'express4'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { setCookie } from 'hono/cookie'
import { cors } from 'hono/cors'
import { HTTPException } from 'hono/http-exception'
import { streamSSE } from 'hono/streaming'
import { newLimiter, request, startServer } from './harness.mjs'

const QUOTA_FIELDS = ['ratelimit', 'ratelimit-policy', 'x-ratelimit-limit', 'x-ratelimit-remaining', 'x-ratelimit-reset']
const LIMITS = [{ name: 'outer', rule: '10000/1d' }, { name: 'inner', rule: '10000/1d' }]
const NativeResponse = Response // @hono/node-server replaces the global one
const chunks = () => Readable.from([Buffer.from('a'), Buffer.from('b')])
const failure = fields => Object.assign(new Error('failed'), { stack: 'failed' }, fields)

const expressRoutes = {
  text: (req, res) => res.send('x'),
  json: (req, res) => res.status(201).set('cache-control', 'max-age=60').json({ x: 1 }),
  empty: (req, res) => res.sendStatus(204),
  cookies: (req, res) => res.cookie('a', '1').cookie('b', '2').send('x'),
  redirect: (req, res) => res.redirect('/text'),
  stream: (req, res) => chunks().pipe(res),
  echo: (req, res) => req.pipe(res),
  raw: (req, res) => res.writeHead(200, 'Fine', { 'set-cookie': ['a=1', 'b=2'] }).end('x'),
  error: () => { throw failure() },
  status: (req, res, next) => next(failure({ status: 401, headers: { 'www-authenticate': 'Basic' } })),
  missing: (req, res, next) => next(),
}

const fastifyRoutes = {
  text: async () => 'x',
  json: (request, reply) => reply.code(201).header('cache-control', 'max-age=60').send({ x: 1 }),
  empty: (request, reply) => reply.code(204).send(),
  cookies: (request, reply) => reply.header('set-cookie', 'a=1').header('set-cookie', 'b=2').send('x'),
  redirect: (request, reply) => reply.redirect('/text'),
  stream: async () => chunks(),
  echo: async request => request.body ?? '',
  response: async () => new NativeResponse('x', { status: 202, headers: { etag: '"1"' } }),
  raw: (request, reply) => { reply.hijack().raw.writeHead(200, { 'set-cookie': ['a=1', 'b=2'] }).end('x') },
  error: async () => { throw failure() },
  status: async () => { throw failure({ statusCode: 401, headers: { 'www-authenticate': 'Basic' } }) },
  missing: (request, reply) => reply.callNotFound(),
}

const shared = new NativeResponse(null, { status: 204 })
const honoRoutes = {
  text: c => c.text('x'),
  json: c => c.json({ x: 1 }, 201),
  replaced: c => (c.header('cache-control', 'max-age=60'), c.text('x', 200, { 'cache-control': 'no-store' })),
  dropped: c => (c.header('cache-control', 'max-age=60'), new Response('x')),
  bytes: () => new Response(new Uint8Array(3), { headers: { etag: '"1"' } }),
  cookies: c => (setCookie(c, 'a', '1'), c.body('x', { headers: [['set-cookie', 'b=2'], ['set-cookie', 'c=3']] })),
  redirect: c => c.redirect('/text'),
  immutable: () => NativeResponse.redirect('http://localhost/text'),
  fetched: () => fetch('data:text/html,x'),
  shared: () => shared,
  stream: c => streamSSE(c, stream => stream.writeSSE({ data: 'x' })),
  echo: async c => c.text(await c.req.text()),
  error: () => { throw failure() },
  status: () => { throw new HTTPException(401, { res: new Response('who?', { headers: { 'www-authenticate': 'Basic' } }) }) },
  missing: c => c.notFound(),
}

async function listen(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  return (path, options) => request(server.address().port, path, options)
}

function inHono(routes, limiter, ...before) {
  const app = new Hono().onError((error, c) => error.getResponse?.() ?? c.text('failed', 500))
  for (const middleware of before) app.use(middleware)
  for (const limit of limiter ? LIMITS : []) app.use(forHono(limiter, limit))
  for (const [name, handler] of Object.entries(routes)) app.all(`/${name}`, handler)
  return app
}

const inExpress = create => (t, routes, limiter) => {
  const app = create().set('env', 'test')
  for (const limit of limiter ? LIMITS : []) app.use(forExpress(limiter, limit))
  for (const [name, handler] of Object.entries(routes)) app.all(`/${name}`, handler)
  return listen(t, http.createServer(app))
}

const setUps = {
  express: [expressRoutes, inExpress(express)],
  express4: [expressRoutes, inExpress(express4)],
  fastify: [fastifyRoutes, async (t, routes, limiter) => {
    const app = Fastify()
    for (const limit of limiter ? LIMITS : []) app.addHook('onRequest', forFastify(limiter, limit))
    for (const [name, handler] of Object.entries(routes)) app.all(`/${name}`, handler)
    await app.ready()
    return listen(t, app.server)
  }],
  'hono without a server': [honoRoutes, (t, routes, limiter) => async (path, options) => {
    const response = await inHono(routes, limiter).request(path, options)
    const headers = { ...Object.fromEntries(response.headers), 'set-cookie': response.headers.getSetCookie() }
    return { status: response.status, headers, text: await response.text() }
  }],
  hono: [
    { ...honoRoutes, raw: c => (c.env.outgoing.writeHead(200).end('x'), RESPONSE_ALREADY_SENT) },
    (t, routes, limiter) => listen(t, createAdaptorServer(inHono(routes, limiter))),
  ],
  'hono inside cors': [
    honoRoutes,
    (t, routes, limiter) => listen(t, createAdaptorServer(inHono(routes, limiter, cors({ origin: 'http://localhost' })))),
  ],
}

test('an allowed request gets the same response', async t => {
  const limiter = newLimiter(t, (await startServer(t)).url)
  for (const [name, [routes, serve]] of Object.entries(setUps)) await t.test(name, async t => {
    const bare = await serve(t, routes)
    const limited = await serve(t, routes, limiter)
    for (const route of Object.keys(routes)) {
      for (const options of [{ method: 'GET' }, { method: 'HEAD' }, { method: 'POST', headers: { 'content-type': 'text/plain' }, body: 'sent' }]) {
        const want = await bare(`/${route}`, options)
        const got = await limited(`/${route}`, options)
        const about = `${options.method} /${route}`
        assert.match(`${got.headers.ratelimit}`, /^"outer";[^,]*, "inner";[^,]*$/, about)
        for (const field of QUOTA_FIELDS) {
          assert.ok(got.headers[field], `${about} lacks ${field}`)
          delete got.headers[field]
        }
        for (const { headers } of [want, got]) delete headers.date
        assert.deepEqual({ about, ...got }, { about, ...want })
      }
    }
  })
})
