// An application with one route for bench/compare. Each limiter has its defaults, and counts by address.
import { job, newLimiter, newRedis, ours, theirs } from './job.mjs'

const COUNT = 10_000_000 // a minute, which the one caller does not reach
const [host, port] = job.Listen.split(':')
const limit = { rule: { name: 'api', rule: `${COUNT}/1m` }, policy: 'wide' }[job.Call]
const middleware = limit && ours(`cellserver/${job.Interface}`).rateLimit(newLimiter(), limit)
const redis = job.Call === 'peer' && newRedis()

const serve = {
  express() {
    const app = theirs('express')()
    if (middleware) app.use(middleware)
    if (redis) {
      const store = new (theirs('rate-limit-redis').RedisStore)({ sendCommand: (...words) => redis.call(...words) })
      app.use(theirs('express-rate-limit').rateLimit({ limit: COUNT, store }))
    }
    app.get('/', (req, res) => res.send('hello'))
    return app.listen(port, host)
  },
  async fastify() {
    const app = theirs('fastify')()
    if (middleware) app.addHook('onRequest', middleware)
    if (redis) await app.register(theirs('@fastify/rate-limit'), { max: COUNT, redis })
    app.get('/', async () => 'hello')
    await app.listen({ port, host })
    return app.server
  },
  hono() {
    const app = new (theirs('hono').Hono)()
    if (middleware) app.use(middleware)
    if (redis) {
      const { rateLimiter, RedisStore } = theirs('hono-rate-limiter')
      const client = {
        scriptLoad: script => redis.script('LOAD', script),
        evalsha: (sha, keys, args) => redis.evalsha(sha, keys.length, ...keys, ...args),
      }
      app.use(rateLimiter({ limit: COUNT, store: new RedisStore({ client }), keyGenerator: c => c.env.incoming.socket.remoteAddress }))
    }
    app.get('/', c => c.text('hello'))
    return theirs('@hono/node-server').serve({ fetch: app.fetch, port, hostname: host })
  },
}

const server = await serve[job.Interface]()
server.keepAliveTimeout = 0 // the callers keep their connections between turns
