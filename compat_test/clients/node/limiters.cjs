// Takes the steps under "Limiter libraries" in ../README.md with the library and the client that
// the argument names, as in rate-limit-redis/ioredis.
'use strict'

const assert = require('node:assert/strict')
const { once } = require('node:events')
const { setTimeout: pause } = require('node:timers/promises')

const [libraryName, clientName] = process.argv[2].split('/')
const url = process.env.CELLSERVER_URL
const long = 86400 // seconds of a window that does not end during a run

// until waits for a condition. The test ends a program that waits too long.
async function until (condition) {
  while (!await condition()) await pause(20)
}

// assertLeft checks what is left of a duration that began during this run.
function assertLeft (leftMillis, seconds) {
  assert.ok(leftMillis <= seconds * 1000 && leftMillis > (seconds - 3600) * 1000, `${leftMillis} ms of ${seconds} s`)
}

async function connect () {
  if (clientName === 'ioredis') {
    const client = new (require('ioredis'))(url).on('error', () => {})
    return { client, sendCommand: (...words) => client.call(...words) }
  }
  const client = await require('redis').createClient({ url }).on('error', () => {}).connect()
  return { client, sendCommand: (...words) => client.sendCommand(words) }
}

// Each library gives limit(count, seconds), which returns a function that makes one call for a key
// and says whether it passed, and api(), which checks the rest of its functions.

function rateLimiterFlexible ({ client }) {
  const library = require('rate-limiter-flexible')
  const create = (options, Limiter = library.RateLimiterRedis) =>
    new Limiter({ storeClient: client, useRedisPackage: clientName === 'node-redis', ...options })
  // The library rejects with a result if it refuses, and with an Error if the server fails.
  const outcome = call => call.then(result => [true, result], result => {
    if (result instanceof Error) throw result
    return [false, result]
  })
  const passes = async call => (await outcome(call))[0]

  async function check (call, passed, consumed, seconds) {
    const [ok, result] = await outcome(call)
    assert.deepEqual([ok, result.consumedPoints], [passed, consumed])
    if (seconds) assertLeft(result.msBeforeNext, seconds)
    else assert.equal(result.msBeforeNext, -1)
  }

  async function methods (Limiter) {
    const options = { keyPrefix: Limiter.name, points: 10, duration: long }
    const limiter = create(options, Limiter)
    assert.equal(await limiter.get('a'), null)
    await check(limiter.consume('a', 4), true, 4, long)
    await check(limiter.penalty('a', 3), true, 7, long)
    await check(limiter.reward('a', 2), true, 5, long)
    await check(limiter.get('a'), true, 5, long)
    await check(limiter.consume('a', 5), true, 10, long)
    await check(limiter.consume('a'), false, 11, long)
    assert.deepEqual([await limiter.delete('a'), await limiter.delete('a')], [true, false])
    await check(limiter.reward('a', 2), true, -2, long)
    await check(limiter.set('a', 9, 2 * long), true, 9, 2 * long)
    await check(limiter.consume('a'), true, 10, 2 * long)
    await check(limiter.block('b', 3 * long), true, 11, 3 * long)
    await check(limiter.consume('b'), false, 12, 3 * long)
    await check(limiter.consume('c', 1, { customDuration: 4 * long }), true, 1, 4 * long)

    const blocking = create({ ...options, blockDuration: 5 * long }, Limiter)
    await check(blocking.consume('d', 10), true, 10, long)
    assert.equal(await passes(blocking.consume('d')), false)
    await check(blocking.get('d'), true, 11, 5 * long)

    const forever = create({ ...options, duration: 0 }, Limiter)
    await check(forever.consume('e', 10), true, 10, 0)
    await check(forever.consume('e'), false, 11, 0)
    await check(forever.block('a', 0), true, 11, 0)
    await check(forever.get('a'), true, 11, 0)
  }

  return {
    limit (points, duration) {
      const limiter = create({ points, duration })
      return key => passes(limiter.consume(key))
    },
    async api () {
      await methods(library.RateLimiterRedis)
      await methods(library.RateLimiterRedisNonAtomic)
      const of = (keyPrefix, points) => create({ keyPrefix, points, duration: long })
      const union = new library.RateLimiterUnion(of('wide', 5), of('narrow', 2))
      const bursty = new library.BurstyRateLimiter(of('steady', 1), of('burst', 2))
      for (let call = 1; call <= 4; call++) {
        assert.equal(await passes(union.consume('a')), call <= 2)
        assert.equal(await passes(bursty.consume('a')), call <= 3)
      }
      const queue = new library.RateLimiterQueue(of('queue', 3))
      assert.deepEqual([await queue.removeTokens(2), await queue.getTokensRemaining()], [1, 1])
    }
  }
}

async function rateLimitRedis ({ sendCommand }) {
  const { rateLimit } = require('express-rate-limit')
  const { RedisStore } = require('rate-limit-redis')
  const app = require('express')()
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')

  // mount puts a limiter in front of a route that answers with the status that it is asked for.
  let routes = 0
  function mount (options) {
    const path = `/${++routes}`
    const store = new RedisStore({ sendCommand, prefix: `${path}:` })
    const limiter = rateLimit({ store, keyGenerator: request => request.query.key, ...options })
    app.get(path, limiter, (request, response) => response.sendStatus(Number(request.query.status)))
    async function request (key, status = 200) {
      const response = await fetch(`http://127.0.0.1:${server.address().port}${path}?key=${key}&status=${status}`)
      const body = await response.text()
      assert.ok([status, 429].includes(response.status), body)
      return response
    }
    return { limiter, request }
  }

  return {
    limit (limit, seconds) {
      const { request } = mount({ limit, windowMs: seconds * 1000 })
      return async key => (await request(key)).ok
    },
    async api () {
      const { limiter, request } = mount({ limit: 2, windowMs: long * 1000 })
      const standing = ({ status, headers }) => [status, headers.get('x-ratelimit-remaining')]
      assert.deepEqual(standing(await request('a')), [200, '1'])
      assert.deepEqual(standing(await request('a')), [200, '0'])
      const refused = await request('a')
      assert.deepEqual(standing(refused), [429, '0'])
      assertLeft(refused.headers.get('retry-after') * 1000, long)
      const { totalHits, resetTime } = await limiter.getKey('a')
      assert.equal(totalHits, 3)
      assertLeft(resetTime - Date.now(), long)
      await limiter.resetKey('a')
      assert.deepEqual(standing(await request('a')), [200, '1'])

      // The middleware takes a failed request back after it has answered.
      const lenient = mount({ limit: 2, windowMs: long * 1000, skipFailedRequests: true })
      for (let call = 1; call <= 3; call++) {
        assert.deepEqual(standing(await lenient.request('a', 404)), [404, '1'])
        await until(async () => (await lenient.limiter.getKey('a')).totalHits === 0)
      }
    }
  }
}

async function main () {
  const connection = await connect()
  const open = { 'rate-limiter-flexible': rateLimiterFlexible, 'rate-limit-redis': rateLimitRedis }[libraryName]
  const library = await open(connection)

  const three = library.limit(3, long)
  for (let call = 1; call <= 5; call++) assert.equal(await three('limit'), call <= 3, `call ${call}`)
  assert.equal(await three('other'), true)
  console.log('ok limit')

  await library.api()
  console.log('ok api')

  const twenty = library.limit(20, long)
  const passed = await Promise.all(Array.from({ length: 50 }, () => twenty('concurrent')))
  assert.equal(passed.filter(Boolean).length, 20)
  console.log('ok concurrent')

  const short = library.limit(2, 1)
  await until(async () => !await short('expiry'))
  await until(() => short('expiry'))
  console.log('ok expiry')

  console.log('restart')
  await once(process.stdin, 'data')
  await until(() => connection.sendCommand('PING').catch(() => false))
  assert.equal(await three('limit'), false)
  for (let call = 2; call <= 4; call++) assert.equal(await three('other'), call <= 3, `call ${call}`)
  console.log('ok kept')
}

main().then(() => process.exit(0), error => {
  console.error(error)
  process.exit(1)
})
