// A healthy server decides every call, also if it closes the connection.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { connected, eventually, newLimiter, policies, startServer, times, until, usedOf } from './harness.mjs'
import { startNetwork } from './proxy.mjs'

async function start(t) {
  const server = await startServer(t, policies)
  const network = await startNetwork(t, server.port)
  const limiter = newLimiter(t, network.url)
  await connected(limiter)
  return { server, network, limiter }
}

test('all calls on a connection that the peer closes are decided, and nothing is logged', async t => {
  const { server, network, limiter } = await start(t)
  for (let round = 1; round <= 4; round++) {
    await network.set('closes at the next command')
    await times(50, () => limiter.check('a', 'tokens'))
    assert.deepEqual([await usedOf(server, 'a', 'tokens'), limiter.lines], [50 * round, []])
  }
})

test('the check of a cancelled wait is not repeated, and does not pass', async t => {
  const { server, network, limiter } = await start(t)
  const rule = { name: 'n', rule: '5/1d' }
  for (const limits of [rule, { policy: 'tokens', fallback: 'open' }, [rule, 'tokens']]) {
    await network.set('closes at the next command')
    const controller = new AbortController()
    const waiting = limiter.wait('gone', limits, { signal: controller.signal })
    controller.abort()
    await assert.rejects(waiting, { name: 'AbortError' })
  }
  assert.deepEqual([await server.cli('KEYS', '*gone*'), limiter.lines], ['', []])
})

test('a reservation whose repetition is refused a connection is still given back', async t => {
  const { server, network, limiter } = await start(t)
  await network.set('replies lost')
  const reserving = limiter.reserve('a', 'tokens', { cost: 50 })
  await until(() => usedOf(server, 'a', 'tokens'))
  await network.set('down')
  const { allowed, error } = (await reserving).decision
  assert.deepEqual([allowed, error.code], [false, 'ECONNREFUSED'])
  await network.set('up')
  await eventually(async () => assert.equal(await usedOf(server, 'a', 'tokens'), 0))
})

test('a connection that was closed while the process stood still costs no check and no charge', async t => {
  const server = await startServer(t, policies)
  const limiter = newLimiter(t, server.url)
  for (const call of [() => limiter.check('a', 'tokens'), () => limiter.charge('a', 'tokens', 10)]) {
    await connected(limiter)
    const cli = (...words) => execFileSync('redis-cli', ['-p', `${server.port}`, ...words], { encoding: 'utf8' })
    cli('CLIENT', 'KILL', 'TYPE', 'normal')
    while (!/connected_clients:1\b/.test(cli('INFO', 'clients'))); // without a turn of the event loop
    assert.equal((await call()).error, undefined)
  }
  assert.deepEqual([await usedOf(server, 'a', 'tokens'), limiter.lines], [11, []])
})
