// The closing notice, which says that no unanswered command of a connection has run.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { openLink } from '../dist/socket.js'
import { connected, eventually, inSync, newLimiter, policies, startServer, times, until, usedOf } from './harness.mjs'
import { HELLO, NOTICE, startScripted } from './scripted.mjs'

const budget = { name: 'budget', rule: '100/month' }
const ALLOWED = '*5\r\n:0\r\n:100\r\n:99\r\n:-1\r\n:1000\r\n'

function limiterWithDrops(t, url, options) {
  const dropped = []
  return { dropped, limiter: newLimiter(t, url, { onChargeDropped: (name, tokens) => dropped.push(`${name} ${tokens}`), ...options }) }
}

describe('the closing notice', { concurrency: true }, () => {
  test('a connection names itself in HELLO, which needs no permission', async t => {
    const server = await startServer(t)
    await server.cli('ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '+cl.pthrottle')
    await connected(newLimiter(t, `redis://app:pw@${server.address}`))
    assert.match(await server.cli('CLIENT', 'LIST'), /name=cellserver-limiter /)
    assert.equal(await server.cli('ACL', 'LOG'), '')
  })

  test('a server that rejects the name is used without it', async t => {
    const { address } = await startScripted(t, command => {
      if (command.includes('SETNAME')) return '-ERR Syntax error in HELLO option \'SETNAME\'\r\n'
      return /^hello/i.test(command) ? HELLO : ALLOWED
    })
    assert.equal((await newLimiter(t, `redis://:pw@${address}`).check('a', budget)).source, 'store')
  })

  test('a charge is sent again, and a check keeps its one repetition, also if the notice comes in pieces', async t => {
    const notice = socket => void socket.end(NOTICE)
    let halfClosed
    const inPieces = socket => {
      halfClosed = socket
      socket.write(NOTICE.slice(0, 9), () => setTimeout(() => socket.end(NOTICE.slice(9)), 20))
    }
    const crash = socket => void socket.destroy()
    const ends = []
    const { address } = await startScripted(t, (command, socket) => {
      if (socket === halfClosed) return undefined // a reply to the Limiter's own HELLO would come between the pieces
      if (/^hello/i.test(command)) return HELLO
      return ends.length > 0 ? ends.shift()(socket) : ALLOWED
    })
    const { limiter, dropped } = limiterWithDrops(t, `redis://${address}`)
    ends.push(notice, inPieces)
    assert.equal((await limiter.charge('a', budget, 5)).source, 'store')
    ends.push(notice, crash, notice)
    assert.equal((await limiter.check('a', budget)).source, 'store')
    assert.deepEqual([ends, dropped, limiter.lines], [[], [], []])
  })

  test('what has timed out before the notice is charged afterwards', async t => {
    let silent
    const { address, commands } = await startScripted(t, (command, socket) => {
      if (/^hello/i.test(command)) return HELLO
      return socket === (silent ??= socket) ? undefined : ALLOWED
    })
    const { limiter, dropped } = limiterWithDrops(t, `redis://${address}`, { timeoutMs: 300 })
    await Promise.all([limiter.charge('a', budget, 5), limiter.check('b', budget, { cost: 3 })])
    commands.length = 0
    silent.end(NOTICE)
    const charges = () => commands.flatMap(command => /^cl\.pdebit rl:({.}).* ([1-9]\d*)$/.exec(command)?.slice(1).join(' ') ?? [])
    await eventually(() => assert.deepEqual(charges().sort(), ['{a} 5', '{b} 3']))
    assert.deepEqual(dropped, [])
  })
})

test('a write that fails does not hide the notice', async t => {
  const server = await startServer(t)
  let link
  await new Promise((resolve, reject) => { link = openLink(server.address, { db: 0 }, resolve, reject) })
  link.socket.ref()
  // The event loop stands still, so nothing is read. A write to the closed socket gets a reset, and the next one fails.
  const cli = (...words) => spawnSync('redis-cli', ['-p', `${server.port}`, ...words]).status
  cli('CLIENT', 'KILL', 'TYPE', 'normal')
  cli('PING')
  void server.kill() // or it would go on reading from that socket for a while
  for (let refusals = 0; refusals < 5;) {
    if (cli('PING') !== 0) refusals++
    link.add({ command: 'ping', args: [] }, () => {})
    link.flush()
  }
  await new Promise(resolve => link.socket.on('close', resolve))
  assert.equal(link.closing, true)
})

test('planned failovers and closed connections drop no charge, and count none twice', async t => {
  const nodes = await times(2, () => startServer(t, ['--cluster-enabled', 'yes', '--repl-diskless-sync-delay', 0, ...policies]))
  await nodes[0].cli('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)
  await nodes[0].cli('CLUSTER', 'MEET', '127.0.0.1', nodes[1].port)
  const id = await nodes[0].cli('CLUSTER', 'MYID')
  await until(async () => (await nodes[1].cli('CLUSTER', 'REPLICATE', id)) === 'OK')
  const { limiter, dropped } = limiterWithDrops(t, nodes[0].url)
  await connected(limiter)
  await limiter.check('a', 'tokens', { cost: 0 })

  let spent = 0
  let running = true
  const load = times(4, async i => {
    while (running) {
      const isCharge = i % 2 === 1
      const { allowed } = await (isCharge ? limiter.charge('a', 'tokens', 1) : limiter.check('a', 'tokens'))
      if (isCharge || allowed) spent++
      await nextTurn() // a call that is decided in this process would not let the loop turn
    }
  })
  t.after(() => { running = false })
  for (let round = 0; round < 3; round++, nodes.reverse()) {
    const [master, replica] = nodes
    for (let i = 0; i < 5; i++) await master.cli('CLIENT', 'KILL', 'TYPE', 'normal')
    await inSync(master, replica)
    await until(async () => (await replica.cli('CLUSTER', 'FAILOVER')) === 'OK')
    await until(async () => (await replica.cli('ROLE')).startsWith('master') && (await master.cli('ROLE')).startsWith('slave'))
  }
  running = false
  await load
  await limiter.close()
  assert.deepEqual([await usedOf(nodes[0], 'a', 'tokens'), dropped], [spent, []])
})
