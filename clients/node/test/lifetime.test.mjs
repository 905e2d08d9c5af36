// What a Limiter does to the process that it is in.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { connected, freePort, newLimiter, PATIENT, policies, root, run, startServer, until, usedOf } from './harness.mjs'

const budget = { name: 'budget', rule: '1000/36500d window', cost: 0 }
const left = async (t, url) => (await newLimiter(t, url).check('a', budget)).decisive.remaining

/** Runs an async function's body in a process that has a Limiter. */
function script(url, timeoutMs, body) {
  const text = `const { Limiter } = require('cellserver')
    const budget = ${JSON.stringify(budget)}
    const make = () => new Limiter('${url}', {
      timeoutMs: ${timeoutMs}, onChargeDropped: (name, tokens, cause) => console.log('dropped', tokens, cause.code),
    })
    ;(async () => { ${body} })()`
  return run(process.execPath, ['--expose-gc', '-e', text], { cwd: `${root}/clients/node`, timeout: 2 * PATIENT })
}

describe('the life of a Limiter', { concurrency: 3 }, () => {
  test('a script that ends in an outage reports its charges as dropped', async t => {
    const stopped = await startServer(t)
    await stopped.pause()
    const down = `redis://127.0.0.1:${await freePort()}`
    for (const [url, end] of [[down, ''], [down, 'process.exit()'], [stopped.url, '']]) {
      const { stdout, stderr } = await script(url, 100, `await make().charge('a', budget, 7); ${end}`)
      assert.equal(stdout, 'dropped 7 CLOSED\n')
      assert.match(stderr, /dropped 7 tokens for "budget": the process ended while charges waited for the store, 1 in all/)
    }
  })

  test('a script sends its kept charges as it ends, also those of a Limiter that it has let go', async t => {
    const server = await startServer(t, ['--maxmemory', 1, '--maxmemory-policy', 'noeviction'])
    const { stdout } = await script(server.url, PATIENT, `
      console.log((await make().charge('a', budget, 7)).error.code)
      await new Promise(setImmediate)
      gc()
      require('node:child_process').execFileSync('redis-cli', ['-p', '${server.port}', 'CONFIG', 'SET', 'maxmemory', '0'])`)
    assert.deepEqual([stdout, await left(t, server.url)], ['OOM\n', 993])
  })

  test('Limiters that are let go close their connections, but not under a reservation', async t => {
    const server = await startServer(t)
    const { stdout } = await script(server.url, PATIENT, `
      const sockets = new Set()
      const { connect } = require('node:net')
      require('node:net').connect = place => [...sockets.add(connect(place))].at(-1)
      const reservation = await make().reserve('a', budget, { cost: 50 })
      await Promise.all(Array.from({ length: 20 }, () => make().check('a', budget)))
      while ([...sockets].filter(socket => !socket.destroyed).length > 1) await new Promise(resolve => setTimeout(resolve, 20)).then(() => gc())
      await reservation.settle(7)
      console.log(sockets.size)`)
    assert.deepEqual([stdout, await left(t, server.url)], ['21\n', 993])
  })

  test('a script that ends with an open reservation settles it, or reports it after process.exit', async t => {
    const server = await startServer(t, policies)
    for (const [key, end, printed, usage] of [['a', '', '', [70, 0]], ['b', 'process.exit()', 'dropped 20 CLOSED\n', [50, 1]]]) {
      const { stdout } = await script(server.url, PATIENT, `
        globalThis.reservation = await make().reserve('${key}', ['streams', { policy: 'tokens', cost: 50 }])
        reservation.add(70)
        ${end}`)
      assert.deepEqual([stdout, await usedOf(server, key, 'tokens'), await usedOf(server, key, 'streams')], [printed, ...usage])
    }
  })

  test('a script that ends with a reservation from an outage sends its cost', async t => {
    const server = await startServer(t)
    const { stdout } = await script(server.url, PATIENT, `
      const allow = keys => require('node:child_process').execFileSync('redis-cli', ['-p', '${server.port}', 'ACL', 'SETUSER', 'default', keys])
      const limiter = make()
      await limiter.check('b', budget) // after this, a missing permission is an outage
      allow('resetkeys')
      globalThis.reservation = await limiter.reserve('a', budget, { cost: 50 })
      reservation.add(70)
      console.log(reservation.decision.source)
      allow('allkeys')`)
    assert.deepEqual([stdout, await left(t, server.url)], ['local\n', 930])
  })

  test('a forgotten reservation frees its place, but not while one of its methods is held', async t => {
    const server = await startServer(t, policies)
    const { stdout } = await script(server.url, PATIENT, `
      const limiter = make()
      const streams = async () => limiter.reserve('a', 'streams')
      const { settle } = await streams()
      await Promise.all([streams(), streams()]).then(() => {})
      const free = () => streams().then(async probe => (await probe.settle(), probe.decision.decisive.remaining + 1))
      while ((await free()) < 4) await new Promise(resolve => setTimeout(resolve, 20)).then(() => gc())
      console.log(await free())
      await settle()
      console.log(await free())`)
    assert.equal(stdout, '4\n5\n')
  })

  test('fake timers hold up no call, also if they replace process.nextTick as those of Jest do', async t => {
    const server = await startServer(t)
    const { stdout } = await script(server.url, PATIENT, `
      const real = { setTimeout, setImmediate, performance }
      const fake = () => ({ unref() {} })
      Object.assign(globalThis, { setTimeout: fake, setImmediate: fake, performance: { now: () => 0 } })
      // Jest's process is a copy, which Node's own modules do not see.
      globalThis.process = Object.create(process, { nextTick: { value: fake } })
      const limiter = make()
      console.log((await limiter.check('a', budget)).source)
      Object.assign(globalThis, real)
      console.log((await limiter.check('a', budget)).source)
      await limiter.close()`)
    assert.equal(stdout, 'store\nstore\n')
  })

  test('a reservation that is lost with the server is charged its whole cost', async t => {
    const server = await startServer(t)
    const dropped = []
    const limiter = newLimiter(t, server.url, { timeoutMs: 1500, onChargeDropped: (name, tokens) => dropped.push(tokens) })
    await connected(limiter)
    await server.pause()
    await (await limiter.reserve('a', budget, { cost: 20 })).settle(35)
    await server.kill()
    await startServer(t, [], server.port)
    await until(async () => (await left(t, server.url)) === 965)
    assert.deepEqual(dropped, [])
  })
})
