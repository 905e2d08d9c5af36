import assert from 'node:assert/strict'
import { once } from 'node:events'
import net from 'node:net'
import { describe, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { inspect } from 'node:util'
import { Connection } from '../dist/connection.js'
import { connected, countAllowed, freePort, inTurn, newLimiter, root, run, startServer, times, until, usedOf } from './harness.mjs'

const limit = { name: 'api', rule: '1000/1d log' }
const used = async (server, id) => 1000 - Number((await server.cli('CL.PROBE', `rl:{${id}}:api:l/24h`, 'LOG', 1000, 86400, 0)).split('\n')[2])

/** Forwards to a server. onReply returns whether a reply is passed on, and may close the client. */
async function startProxy(t, server) {
  const proxy = { onReply: () => true }
  const listener = net.createServer(client => {
    const upstream = net.connect(server.port, '127.0.0.1')
    client.pipe(upstream).on('data', data => proxy.onReply(data.toString(), client) && client.write(data))
    for (const [one, other] of [[client, upstream], [upstream, client]]) one.on('error', () => {}).on('close', () => other.destroy())
  })
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => listener.close())
  return Object.assign(proxy, { url: `redis://127.0.0.1:${listener.address().port}` })
}

describe('a failing store', { concurrency: true }, () => {
  test('down at the start: each failure mode decides and is logged, and a short limit gets only its charges later', async t => {
    const port = await freePort(), limiter = newLimiter(t, `redis://127.0.0.1:${port}`)
    const limit = { name: 'api', rule: '1000/1h log' }
    for (const [fail, source, allowed] of [['local', 'local', 1000], ['open', 'fail_open', 1010], ['closed', 'fail_closed', 0]]) {
      const decisions = await times(1010, () => limiter.check('a', { ...limit, fail }))
      assert.deepEqual([countAllowed(decisions), decisions[0].source, decisions[0].error.code], [allowed, source, 'ECONNREFUSED'])
    }
    await limiter.charge('a', limit, 5)
    assert.deepEqual(limiter.lines.map(line => line.split(': ')[1]), [
      'cannot reach the store', 'limits are counted in this process', 'calls are allowed without a limit',
      'calls are refused', 'charges have not reached the store',
    ])
    const server = await startServer(t, [], port)
    await connected(limiter)
    const { now } = Date
    t.mock.method(Date, 'now', () => now() + 10_000) // so the outage counts as over
    await connected(limiter)
    assert.match(limiter.lines.at(-1), /the store decides again/)
    await limiter.close()
    assert.equal(await usedOf(server, 'rl:{a}:api:l/1h', limit.rule), 5)
  })

  test('an outage gives no fresh allowance, and a restart ends it', async t => {
    const server = await startServer(t), limiter = newLimiter(t, server.url)
    const limits = ['5/1d', '5/1d log', '5/3650d sliding', '5/36500d window'].map(rule => ({ name: 'n', rule }))
    for (const one of limits) await times(3, () => limiter.check('a', one))
    await times(3, () => limiter.check('b', limits))
    await server.kill()
    for (const one of limits) assert.equal(countAllowed(await times(9, () => limiter.check('a', one))), 2, one.rule)
    assert.equal(countAllowed(await times(9, () => limiter.check('b', limits))), 2)
    await startServer(t, [], server.port)
    await connected(limiter)
  })

  test('if each reply is lost with the connection, a check is sent twice and a charge once', async t => {
    const server = await startServer(t), proxy = await startProxy(t, server), limiter = newLimiter(t, proxy.url)
    for (const call of [() => limiter.check('a', limit), () => limiter.charge('a', limit, 10)]) {
      await connected(limiter)
      proxy.onReply = (reply, client) => !(reply.includes(':1000\r\n') && client.destroy())
      assert.equal((await call()).source, 'local')
      proxy.onReply = () => true
    }
    await connected(limiter)
    assert.equal(await used(server, 'a'), 12)
  })

  test('a connection that stays silent is replaced, and its call is charged once', async t => {
    const server = await startServer(t), proxy = await startProxy(t, server), limiter = newLimiter(t, proxy.url, { timeoutMs: 1000 })
    await connected(limiter)
    let silent
    proxy.onReply = (reply, client) => client !== (silent ??= client)
    assert.equal((await limiter.check('a', limit)).error.code, 'TIMEOUT')
    await connected(limiter)
    assert.equal(await used(server, 'a'), 1)
    await limiter.close()
    await until(() => silent.destroyed)
  })

  test('a call that times out before there is a connection is never sent', async t => {
    const server = await startServer(t), limiter = newLimiter(t, server.url, { timeoutMs: 200 })
    await connected(limiter)
    await server.cli('CLIENT', 'KILL', 'TYPE', 'normal')
    await server.pause()
    await limiter.check('notices the loss', limit)
    // A call that passed would be charged later.
    await until(async () => (await limiter.check('a', { ...limit, fail: 'closed' })).error.code === 'TIMEOUT')
    server.resume()
    await connected(limiter)
    assert.equal(await used(server, 'a'), 0)
  })

  test('a stopped store costs a deadline, and then the breaker spares calls the wait', async t => {
    const server = await startServer(t), limiter = newLimiter(t, server.url, { timeoutMs: undefined })
    await connected(limiter)
    await server.pause()
    const [usual, closed] = await times(2, i => limiter.check('a', { ...limit, fail: i ? 'closed' : 'local' }))
    assert.match(usual.error.message, /no reply within 100 ms/)
    assert.match(closed.error.message, /no reply within 500 ms/)
    await until(() => Promise.race([inTurn(100, () => limiter.check('b', limit)), nextTurn(false)]))
    server.resume()
    await connected(limiter)
  })

  test('a burst that is being answered does not time out', async t => {
    const server = await startServer(t), proxy = await startProxy(t, server), limiter = newLimiter(t, proxy.url, { timeoutMs: 1500 })
    await connected(limiter)
    let replies = 0
    proxy.onReply = (data, client) => {
      for (const reply of data.split(/(?=\*5\r\n)/)) setTimeout(() => client.write(reply), 300 * replies++)
    }
    assert.deepEqual((await times(8, () => limiter.check('a', limit))).filter(({ error }) => error), [])
  })

  test('close waits for the calls in flight', async t => {
    const server = await startServer(t), limiter = newLimiter(t, server.url)
    const charge = limiter.charge('a', limit, 7)
    await limiter.close()
    assert.deepEqual([await used(server, 'a'), (await charge).source], [7, 'store'])
    assert.equal((await limiter.check('a', limit)).error.code, 'CLOSED')
    await until(async () => /connected_clients:1\b/.test(await server.cli('INFO', 'clients')))
  })

  test('wrong credentials are logged without their secrets', async t => {
    const server = await startServer(t)
    await server.cli('ACL', 'SETUSER', 'app', 'on', '>right-secret', '~*', '+cl.probe', '+select')
    await server.cli('CONFIG', 'SET', 'requirepass', 'right-secret')
    for (const [url, code] of [
      ['app:wrong-secret@HOST', 'WRONGPASS'], ['HOST', 'NOAUTH'], ['app:right-secret@HOST', 'NOPERM'], [':right-secret@HOST/99', 'ERR'],
    ]) {
      const limiter = newLimiter(t, `redis://${url.replace('HOST', server.address)}`)
      const decisions = await inTurn(20, () => limiter.check('a', { ...limit, fail: 'open' }))
      assert.equal(decisions[0].error.code, code)
      assert.equal(limiter.lines.filter(line => line.includes('the setup is wrong') && line.includes(code)).length, 1)
      assert.doesNotMatch(inspect([limiter, decisions[0]], { depth: 9, showHidden: true }), /secret/)
    }
  })

  test('a process waits for its calls, and ends by itself', async t => {
    const [up, stopped] = await times(2, () => startServer(t))
    await stopped.pause()
    const script = `const limiter = new (require('cellserver').Limiter)(process.argv[1], { timeoutMs: +process.argv[2] })
      const check = () => limiter.check('a', { name: 'n', rule: '1/1s' })
      check().then(check).then(decision => console.log(decision.source))`
    const stores = [[up.url, 60_000, 'store'], [stopped.url, 100, 'local'], [`redis://127.0.0.1:${await freePort()}`, 100, 'local']]
    for (const [url, timeoutMs, source] of stores) {
      const { stdout, stderr } = await run(process.execPath, ['-e', script, url, timeoutMs], { cwd: `${root}/clients/node`, timeout: 50_000 })
      assert.equal(stdout, `${source}\n`)
      assert.match(stderr, /^(cellserver: .*\n)*$/)
    }
  })
})

test('a busy event loop is not a failed store', async t => {
  const server = await startServer(t), limiter = newLimiter(t, server.url, { timeoutMs: 1500 })
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1600)
  for (const phase of ['connecting', 'waiting for the reply']) {
    const decision = limiter.check('a', limit)
    await nextTurn()
    block()
    assert.equal((await decision).error, undefined, phase)
  }
})

test('OOM is logged once, and does not have the topology read again', async t => {
  const server = await startServer(t, ['--maxmemory', 1, '--maxmemory-policy', 'noeviction'])
  const commands = t.mock.method(Connection.prototype, 'send').mock
  const limiter = newLimiter(t, server.url)
  await limiter.reset('a', limit)
  commands.resetCalls()
  for (const end = Date.now() + 600; Date.now() < end;) { // two looks at the topology, if it were stale
    assert.equal((await limiter.charge('a', limit, 1)).error.code, 'OOM')
  }
  assert.deepEqual(new Set(commands.calls.map(call => call.arguments[0].command)), new Set(['cl.pdebit']))
  assert.equal(limiter.lines.filter(line => line.includes('OOM')).length, 1)
})
