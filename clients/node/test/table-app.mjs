// The application of clients/testdata/middleware.json, with a route /N for each case. Its arguments are
// the framework, the port, and the URLs of the servers by their names, in JSON.
import { readFileSync } from 'node:fs'
import process from 'node:process'
import { Readable } from 'node:stream'
import { Limiter } from 'cellserver'

const [framework, portText, urls] = process.argv.slice(2)
const port = Number(portText), hostname = '127.0.0.1'
const { cases } = JSON.parse(readFileSync(new URL('../../testdata/middleware.json', import.meta.url), 'utf8'))

function routes({ rateLimit, reserve }, userOf) {
  return cases.map(({ server = 'default', handler = 'text', layers }, i) => {
    const log = line => console.log(`/${i} ${line}`)
    const limiter = new Limiter(JSON.parse(urls)[server], { timeoutMs: 60_000, logger: { warn: log, error: log } })
    const middleware = layers.map(layer => (layer.reserve ? reserve : rateLimit)(limiter, layer.limits, {
      trustedProxies: layer.trusted_proxies, key: layer.by_user && userOf,
    }))
    return { path: `/${i}`, handler, middleware }
  })
}

const lines = () => new ReadableStream({
  async pull(controller) {
    controller.enqueue(new TextEncoder().encode('line\n'))
    await new Promise(resolve => setTimeout(resolve, 20))
  },
})

function startTask() {
  setTimeout(() => {}, 20_000)
  return 'hello'
}

async function inExpress(name) {
  const app = (await import(name)).default()
  const { default: expressWs } = await import('express-ws')
  expressWs(app)
  const handlers = {
    text: (req, res) => res.send('hello'),
    own: (req, res) => res.writeHead(200, { 'X-Own': '1' }).end('own'),
    stream: (req, res) => Readable.fromWeb(lines()).pipe(res),
    background: (req, res) => res.send(startTask()),
  }
  for (const { path, handler, middleware } of routes(await import('cellserver/express'), req => req.get('X-User'))) {
    app.use(path, ...middleware)
    if (handler === 'socket') app.ws(path, socket => socket.send('hello'))
    else app.get(path, handlers[handler])
  }
  app.listen(port, hostname)
}

async function inFastify() {
  const app = (await import('fastify')).default()
  await app.register((await import('@fastify/websocket')).default)
  const handlers = {
    text: async () => 'hello',
    own: async () => new Response('own', { headers: { 'X-Own': '1' } }),
    stream: async () => Readable.fromWeb(lines()),
    socket: socket => socket.send('hello'),
    background: async () => startTask(),
  }
  for (const { path, handler, middleware } of routes(await import('cellserver/fastify'), request => request.headers['x-user'])) {
    app.get(path, { onRequest: middleware, websocket: handler === 'socket' }, handlers[handler])
  }
  await app.listen({ port, host: hostname })
}

async function inHono(adapterName, serve) {
  const [{ Hono }, adapter] = await Promise.all([import('hono'), import(adapterName)])
  const app = new Hono()
  const handlers = {
    text: c => c.text('hello'),
    own: () => new Response('own', { headers: { 'X-Own': '1' } }),
    stream: c => c.body(lines()),
    socket: adapter.upgradeWebSocket(() => ({
      onOpen: (_, socket) => setTimeout(() => {
        // A reservation that nothing holds is settled when it is collected.
        if (globalThis.Bun) globalThis.Bun.gc(true)
        socket.send('hello')
      }),
    })),
    background: c => c.text(startTask()),
  }
  for (const { path, handler, middleware } of routes(await import('cellserver/hono'), c => c.req.header('X-User'))) {
    app.get(path, ...middleware, handlers[handler])
  }
  await serve(app.fetch, adapter)
}

await {
  express: () => inExpress('express'),
  express4: () => inExpress('express4'),
  fastify: inFastify,
  hono: () => inHono('@hono/node-server', async (fetch, { serve }) => {
    const { WebSocketServer } = await import('ws')
    serve({ fetch, port, hostname, websocket: { server: new WebSocketServer({ noServer: true }) } })
  }),
  bun: () => inHono('@hono/bun', (fetch, { websocket }) => globalThis.Bun.serve({ fetch, port, hostname, websocket })),
  deno: () => inHono('@hono/deno', fetch => globalThis.Deno.serve({ port, hostname }, fetch)),
}[framework]()
