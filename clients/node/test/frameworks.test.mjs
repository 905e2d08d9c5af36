import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { rateLimit } from 'cellserver/express'
import { rateLimit as forHono } from 'cellserver/hono'
import { Hono } from 'hono'
import { apps } from './apps.mjs'
import {
  connected, folder, freePort, inSync, inTurn, newLimiter, policies, request, root, startProcess, startSentinel, startServer, times, until,
} from './harness.mjs'

const two = name => ({ name, rule: '2/1d' })

describe('frameworks', { concurrency: true }, () => {
  for (const [name, app] of Object.entries(apps)) test(name, async t => {
    const store = await startServer(t, policies), limiter = newLimiter(t, store.url)
    const listen = async (...place) => {
      const server = await app(limiter, {
        '/free': [],
        '/two': [[two('two')]],
        '/nested': [[{ name: 'outer', rule: '1/1d' }], [{ name: 'inner', rule: '1/1h', cost: 1 }, { key: () => 'all' }]],
        '/off': [[two('before')], [{ name: 'off', rule: '0/month' }]],
        '/unlimited': [[{ name: 'max', rule: 'unlimited/month' }]],
        '/proxied': [[two('proxied'), { trustedProxies: ['127.0.0.1'], trustUnixSocket: true }]],
        '/elsewhere': [[{ name: 'elsewhere', rule: '9/1d' }, { trustedProxies: ['10.0.0.0/8'] }]],
        '/header': [[two('header'), { header: 'X-API-Key' }]],
        '/nobody': [[two('nobody'), { key: async () => undefined }]],
        '/exempt': [[async () => []]],
        '/broken': [[() => ({ name: 'n', rule: 'nonsense' })]],
        '/object': [[two('object'), { key: () => ({}) }]],
        '/policy': [['api', { key: () => 'acme' }]],
        '/closed': [[{ ...two('closed'), fail: 'closed' }]],
      })
      await once(server.listen(...place), 'listening')
      t.after(() => server.close())
      return server.address()
    }
    const { port } = await listen(0, '127.0.0.1'), get = (path, headers) => request(port, path, { headers })

    await t.test('sets the headers, and refuses with a problem', async () => {
      const [first, , third] = await inTurn(3, () => get('/two'))
      assert.deepEqual([first.status, first.text, first.headers.ratelimit], [200, '127.0.0.1', '"two";r=1;t=43200;a=1;w=43200'])
      const { headers } = third
      assert.deepEqual(
        [third.status, headers['content-type'], headers['cache-control'], headers['ratelimit-policy'], headers['x-ratelimit-remaining']],
        [429, 'application/problem+json', 'no-store', '"two";q=2;w=86400', '0'])
      assert.ok(Math.abs(headers['retry-after'] - 43200) < 300)
      assert.deepEqual(JSON.parse(third.text)['violated-policies'], ['two'])
      assert.equal((await get('/two', { accept: 'text/html' })).text, 'Quota Exceeded\n')
    })

    await t.test('joins the headers of nested limits', async () => {
      await limiter.check('all', { name: 'inner', rule: '1/1h' })
      const { status, headers } = await get('/nested')
      assert.deepEqual([status, headers['ratelimit-policy']], [429, '"outer";q=1;w=86400, "inner";q=1;w=3600'])
      assert.equal(headers['retry-after'], '86400') // the request took the outer limit's last token
    })

    await t.test('a rule of 0 has no wait or reset, and an unlimited one no header', async () => {
      const { status, headers } = await get('/off')
      assert.deepEqual(
        [status, headers.ratelimit, headers['x-ratelimit-limit'], headers['x-ratelimit-reset'], headers['retry-after']],
        [429, '"before";r=1;t=43200;a=1;w=43200, "off";r=0;a=0', '0', undefined, undefined])
      const free = await get('/unlimited')
      assert.deepEqual([free.status, Object.keys(free.headers).filter(name => name.includes('ratelimit'))], [200, []])
    })

    await t.test('believes only trusted proxies, and says once that it ignores others', async () => {
      const headers = { 'x-forwarded-for': ['192.0.2.1', '192.0.2.2'] }
      assert.equal((await get('/proxied', headers)).text, '192.0.2.2')
      assert.deepEqual((await times(2, () => get('/elsewhere', headers))).map(response => response.text), ['127.0.0.1', '127.0.0.1'])
      assert.match(limiter.lines.join('\n'), /^cellserver: X-Forwarded-For is ignored.*$/)
      const socketPath = await listen(join(folder(), 'socket'))
      assert.equal((await request(0, '/proxied', { socketPath, headers })).text, '192.0.2.2')
      assert.equal((await request(0, '/elsewhere', { socketPath, headers })).text, 'unknown')
      assert.match((await request(0, '/nobody', { socketPath, headers })).text, /"status":503,.*List it in trustUnixSocket/)
    })

    await t.test('takes the first line of a header', async () => {
      assert.equal((await get('/header', { 'x-api-key': ['alice', 'x'] })).text, 'x-api-key=2bd806c97f0e00af1a1fc3328fa763a9')
      assert.equal((await get('/header')).text, 'x-api-key@127.0.0.1')
    })

    await t.test('exempts a request without limits, and fails one with a faulty limit or key', async () => {
      const [exempt, ...faulty] = await Promise.all(['/exempt', '/broken', '/object'].map(path => get(path)))
      assert.deepEqual([exempt.status, exempt.headers.ratelimit, faulty[0].status, faulty[1].status], [200, undefined, 500, 500])
    })

    await t.test('shows a policy, and of a block only its end', async () => {
      assert.match((await get('/policy')).headers.ratelimit, /^"api\/minute";r=19;t=1;a=19;w=1, "api\/month";r=9999;t=\d+;a=9999;w=\d+$/)
      await store.cli('CL.ASSIGN', 'acme', 'BLOCK', 'EX', 3600)
      const { status, headers, text } = await get('/policy')
      assert.deepEqual([status, headers['retry-after'] > 3000, JSON.parse(text)['violated-policies']], [429, true, ['api']])
      assert.doesNotMatch(Object.keys(headers).join(), /ratelimit/)
    })

    await t.test('serves an unlimited route while the store is stopped, and 503 when it is gone', async () => {
      await connected(limiter)
      await store.pause()
      const limited = get('/closed')
      const first = await Promise.race([limited, inTurn(20, () => get('/free'))])
      assert.deepEqual(first.map(response => response.status), Array(20).fill(200))
      await store.kill()
      const { status, headers } = await limited
      assert.deepEqual([status, headers['retry-after'], headers.ratelimit], [503, undefined, undefined])
    })
  })

  test('Hono without a socket says that clients share a limit', async t => {
    const limiter = newLimiter(t, (await startServer(t)).url), app = new Hono().use(forHono(limiter, two('n'))).get('/', c => c.text(''))
    assert.deepEqual(await inTurn(3, async () => (await app.request('/')).status), [200, 200, 429])
    assert.match(limiter.lines.join('\n'), /^cellserver: requests have no address.*$/)
  })

  test('faulty settings fail at the start', async t => {
    const limiter = newLimiter(t, `redis://127.0.0.1:${await freePort()}`)
    for (const args of [
      [two('n')], [limiter, { name: 'n', rule: '5/60' }], [limiter, 'api', { trustProxy: true }],
      [limiter, 'api', { trustedProxies: '10.0.0.0/8' }], [limiter, 'api', { key: 'user' }], [limiter, 'api', { header: 'a=b' }],
    ]) assert.throws(() => rateLimit(...args), /^TypeError: cellserver: /)
  })

  test('several workers admit exactly the limit, also over a failover', async t => {
    const { master, replica, cli, url } = await startSentinel(t), port = await freePort()
    const app = await startProcess(t, port, process.execPath, [join(root, 'clients/node/test/workers.mjs'), url, port])
    await until(() => app.output().includes('ready'))
    const workers = new Set(), statuses = []
    const send = async (n, user) => (await times(n, () => request(port, '/', { headers: { 'x-user': user } })))
      .map(({ status, headers }) => (workers.add(headers['x-worker']), status))
    const count = (all, wanted) => all.filter(status => status === wanted).length

    const steady = await send(120, 'steady')
    assert.deepEqual([count(steady, 200), count(steady, 429), workers.size], [50, 70, 3])
    statuses.push(...await send(20, 'moved'))
    await inSync(master, replica)
    await until(async () => (await cli('SENTINEL', 'REPLICAS', 'limiter')).includes('master-link-status\nok'))
    await master.kill()
    statuses.push(...await send(9, 'moved'))
    await cli('SENTINEL', 'SET', 'limiter', 'down-after-milliseconds', 500, 'failover-timeout', 2000)
    await until(async () => {
      const round = await send(9, 'moved')
      statuses.push(...round)
      return count(round, 429) === 9
    })
    assert.equal(count(statuses, 200), 50)
    assert.ok(count(statuses, 503) >= 9)
  })
})
