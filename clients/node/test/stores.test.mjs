// The kinds of stores that a URL can name.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { slotOf } from '../dist/topology.js'
import {
  connected, countAllowed, folder, freePort, inSync, newLimiter, policies, root, run, startSentinel, startServer, startTlsServer, times, until,
  usedOf,
} from './harness.mjs'

const limit = { name: 'api', rule: '10/1d log', fail: 'closed' }

/** Starts a server that has the same reply in RESP for each command of a name, and answers HELLO by itself. */
async function startFake(t, mode, replies) {
  const fake = { commands: [] }
  fake.replies = { hello: `%1\r\n+mode\r\n+${mode}\r\n`, ...replies }
  const listener = net.createServer(socket => socket.on('error', () => {}).on('data', data => {
    for (const [, name] of data.toString().toLowerCase().matchAll(/\*\d+\r\n\$\d+\r\n(.*)\r\n/g)) {
      fake.commands.push(name)
      socket.write(fake.replies[name] ?? '')
    }
  }))
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => listener.close())
  return Object.assign(fake, { address: `127.0.0.1:${listener.address().port}` })
}

const sentinelOf = (t, port) => startFake(t, 'sentinel', port && { sentinel: `*2\r\n+127.0.0.1\r\n+${port}\r\n` })

describe('stores', { concurrency: true }, () => {
  test('a Unix socket, a database and a prefix', async t => {
    const path = join(folder(), 'socket'), server = await startServer(t, ['--unixsocket', path])
    await newLimiter(t, `unix://${path}?db=3`, { prefix: 'p:' }).check('a', limit)
    assert.equal(await server.cli('-n', 3, 'EXISTS', 'p:{a}:api:l/24h'), '1')
  })

  test('the ACL user of the manual', async t => {
    const server = await startServer(t, policies), page = readFileSync(join(root, 'docs/operate/security.md'), 'utf8')
    const row = use => page.split('\n').find(line => line.startsWith(`| ${use}`)).match(/(?<=[` ])[+~][^` ]+/g)
    const [forRules, forPolicies] = ['Limits in your code', 'Policies'].map(use => [...row(use), ...row('Reservations')])
    for (const [user, permissions, one, several] of [
      ['rules', forRules, limit, [limit, { ...limit, name: 'other' }]], ['policies', forPolicies, 'api', ['api', 'login']],
    ]) {
      await server.cli('ACL', 'SETUSER', user, 'on', '>p@ss/', ...permissions)
      const limiter = newLimiter(t, `redis://${user}:p%40ss%2F@${server.address}`)
      await Promise.all([limiter.check('a', one), limiter.check('a', several), limiter.charge('a', one, 1), limiter.reset('a', several)])
      await (await limiter.reserve('a', several)).settle({ api: 2 })
      await limiter.check('a', several.map((each, key) => ({ ...(each.name ? each : { policy: each }), key })))
      assert.deepEqual(limiter.lines, [])
    }
  })

  test('TLS checks the certificate, also of a node that is announced by its address', async t => {
    const { cli, tls, tlsPort: port } = await startTlsServer(t, ['--cluster-enabled', 'yes', '--tls-cluster', 'yes'])
    await cli('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)
    await connected(newLimiter(t, `rediss://localhost:${port}`, { tls }))
    const failure = async (url, options) => (await newLimiter(t, url, options).check('a', limit)).error.code
    assert.equal(await failure(`rediss://localhost:${port}`), 'DEPTH_ZERO_SELF_SIGNED_CERT')
    assert.equal(await failure(`redis://127.0.0.1:${port}`, { tls }), 'ERR_TLS_CERT_ALTNAME_INVALID')
  })

  test('Sentinels with a password, of which the first is down, and a master that is replaced while it runs', async t => {
    const { master, replica, port, cli, url } = await startSentinel(t, ['requirepass secret'])
    const limiter = newLimiter(t, `redis://127.0.0.1:${await freePort()}?addr=127.0.0.1:${port}&master_set=limiter&sentinel_password=secret`)
    assert.equal(countAllowed(await times(4, () => limiter.check('a', limit))), 4)
    await inSync(master, replica)
    await until(async () => (await cli('-a', 'secret', 'SENTINEL', 'FAILOVER', 'limiter')) === 'OK')
    await until(async () => (await replica.cli('ROLE')).startsWith('master'))
    await until(async () => {
      await limiter.check('moved', { ...limit, rule: '1/1d' })
      return (await replica.cli('EXISTS', 'rl:{moved}:api:1/24h')) === '1'
    })
    assert.equal(countAllowed(await times(20, () => limiter.check('a', limit))), 6)

    for (const [wrong, message] of [
      [url, /NOAUTH/], [`${url}x&sentinel_password=secret`, /does not know the master_set/],
      [`redis://:secret@127.0.0.1:${port}`, /add master_set/], [`${master.url}?addr=${replica.address}`, /not in a cluster/],
    ]) assert.match((await newLimiter(t, wrong).check('a', limit)).error.message, message)
  })

  test('Sentinels that are silent or out of date are passed over, and the one that is right is asked from then on', async t => {
    const master = await startServer(t)
    const replica = await startServer(t, ['--replicaof', '127.0.0.1', await freePort()])
    for (const server of [master, replica]) await server.cli('ACL', 'SETUSER', 'app', 'on', '>pw', '~rl:*', '+cl.pthrottle') // without ROLE
    const sentinels = await Promise.all([undefined, replica.port, await freePort(), master.port].map(port => sentinelOf(t, port)))
    const urlOf = ([first, ...others]) => `redis://app:pw@${first.address}?master_set=m${others.map(({ address }) => `&addr=${address}`).join('')}`
    const limiter = newLimiter(t, urlOf(sentinels))
    await connected(limiter)
    await until(async () => {
      const asked = () => sentinels.map(({ commands }) => commands.length)
      const before = asked()
      await until(() => asked()[3] >= before[3] + 2)
      return asked().slice(0, 3).join() === before.slice(0, 3).join()
    })
    assert.equal(countAllowed(await times(20, () => limiter.check('a', limit))), 10)
    assert.equal(await master.cli('EXISTS', 'rl:{a}:api:l/24h'), '1')

    const misled = newLimiter(t, urlOf([sentinels[1]]))
    assert.equal((await misled.check('a', limit)).error.code, 'READONLY')
    const { error } = await newLimiter(t, `redis://127.0.0.1:${await freePort()}?master_set=m`).check('a', limit)
    assert.match(error.message, /^no Sentinel has named the master: .*ECONNREFUSED/)
  })

  test('after a lost connection, no command goes to the old master before the Sentinels are asked', async t => {
    const masters = await times(2, () => startServer(t))
    const sentinel = await sentinelOf(t, masters[0].port)
    const limiter = newLimiter(t, `redis://${sentinel.address}?master_set=m`)
    await connected(limiter)
    for (const [key, from, to] of [['queued', ...masters], ['later', ...masters.toReversed()]]) {
      // The loop stands still meanwhile, so the first charge is made before the loss is noticed.
      await new Promise(resolve => setTimeout(resolve))
      sentinel.replies.sentinel = `*2\r\n+127.0.0.1\r\n+${to.port}\r\n`
      execFileSync('redis-cli', ['-p', `${from.port}`, 'CLIENT', 'KILL', 'TYPE', 'normal'])
      if (key === 'later') await new Promise(setImmediate)
      await limiter.charge(key, limit, 3, { id: 'e' })
      const used = server => usedOf(server, `rl:{${key}}:api:l/24h`, limit.rule)
      await until(async () => (await used(from)) + (await used(to)) > 0)
      assert.deepEqual([await used(from), await used(to)], [0, 3], key)
    }
  })

  test('after a lost connection, the master is used again although the Sentinels are silent', async t => {
    const master = await startServer(t)
    const sentinel = await sentinelOf(t, master.port)
    const limiter = newLimiter(t, `redis://${sentinel.address}?master_set=m`, { timeoutMs: 300 })
    await connected(limiter)
    delete sentinel.replies.sentinel
    await master.cli('CLIENT', 'KILL', 'TYPE', 'normal')
    await until(async () => {
      await connected(limiter)
      return limiter.lines.some(line => line.includes('no Sentinel has named the master'))
    })
  })

  test('a redirection to an unknown node is not followed', async t => {
    const fake = await startFake(t, 'standalone', { 'cl.pthrottle': '-MOVED 1 ?:6379\r\n' })
    const { error } = await newLimiter(t, `redis://${fake.address}`).check('a', limit)
    assert.deepEqual([error.code, fake.commands.filter(name => name !== 'hello')], ['MOVED', ['cl.pthrottle']])
  })

  test('a cluster', async t => {
    const nodes = await times(4, () => startServer(t, ['--cluster-enabled', 'yes', '--repl-diskless-sync-delay', 0, ...policies]))
    const [a, b, c, replica] = nodes
    await run('redis-cli', ['--cluster', 'create', a.address, b.address, c.address, '--cluster-yes'])
    for (const node of nodes) node.id = await node.cli('CLUSTER', 'MYID')
    await a.cli('CLUSTER', 'MEET', '127.0.0.1', replica.port)
    await until(async () => (await replica.cli('CLUSTER', 'REPLICATE', c.id)) === 'OK')
    for (const node of nodes) await until(async () => (await node.cli('CLUSTER', 'INFO')).includes('cluster_state:ok'))
    const limiter = newLimiter(t, `${a.url}?addr=${b.address}`), both = [limit, { ...limit, name: 'other' }]
    const idsOn = node => Array.from({ length: 60 }, (_, i) => `id${i}`).filter(id => Math.floor(slotOf(id) / 5462) === nodes.indexOf(node))

    await t.test('gets each call at its master', async () => {
      for (const id of ['', '{', '}{', '{}x', 'a{b}c', 'é', ...idsOn(b).slice(0, 5)]) {
        assert.equal(countAllowed(await times(12, () => limiter.check(id, both))), 10, id)
        assert.equal(countAllowed(await times(7, () => limiter.check(id, 'login'))), 5, id)
      }
      for (const node of nodes) assert.doesNotMatch(await node.cli('INFO', 'errorstats'), /MOVED/)
    })

    await t.test('reserves and settles for callers on different masters', async () => {
      const ids = [a, b, c].map(node => idsOn(node).at(-2))
      const reservation = await limiter.reserve('', ids.map(key => ({ policy: 'tokens', key, cost: 500 })))
      assert.deepEqual(reservation.decision.limits.map(({ key }) => key), ids)
      await reservation.settle(70)
      assert.deepEqual(await Promise.all([a, b, c].map((node, i) => usedOf(node, ids[i], 'tokens'))), [70, 70, 70])
      for (const node of nodes) assert.doesNotMatch(await node.cli('INFO', 'errorstats'), /MOVED|CROSSSLOT/)
    })

    await t.test('keeps the count while a slot moves', async () => {
      const [id] = idsOn(a), slot = slotOf(id), take = async () => countAllowed(await times(3, () => limiter.check(id, both)))
      const migrate = name => a.cli('MIGRATE', '127.0.0.1', b.port, `rl:{${id}}:${name}:l/24h`, 0, 60_000)
      assert.equal(await take(), 3)
      await b.cli('CLUSTER', 'SETSLOT', slot, 'IMPORTING', a.id)
      await a.cli('CLUSTER', 'SETSLOT', slot, 'MIGRATING', b.id)
      await migrate('api')
      const halfMoved = take()
      await until(async () => (await a.cli('INFO', 'errorstats')).includes('TRYAGAIN'))
      await migrate('other')
      assert.equal(await halfMoved, 3)
      for (const node of [b, a]) await node.cli('CLUSTER', 'SETSLOT', slot, 'NODE', b.id)
      assert.deepEqual([await take(), await take(), limiter.lines], [3, 1, []])
    })

    await t.test('keeps the count over a failover', async () => {
      const [id] = idsOn(c)
      assert.equal(countAllowed(await times(4, () => limiter.check(id, limit))), 4)
      await inSync(c, replica)
      await replica.cli('CLUSTER', 'FAILOVER')
      await until(async () => (await replica.cli('ROLE')).startsWith('master'))
      await c.kill()
      await until(async () => (await limiter.check(id, { ...limit, cost: 0 })).source === 'store')
      assert.equal(countAllowed(await times(20, () => limiter.check(id, limit))), 6)
    })

    await t.test('serves the other masters while one is stopped', async () => {
      await b.pause()
      const stalled = limiter.check(idsOn(b).at(-1), limit)
      assert.equal((await Promise.race([stalled, limiter.check(idsOn(a).at(-1), limit)])).key, idsOn(a).at(-1))
      b.resume()
      await stalled
    })
  })
})
