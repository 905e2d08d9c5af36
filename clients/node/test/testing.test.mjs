// The helper for an application's own tests.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import net from 'node:net'
import { relative } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { rateLimit } from 'cellserver/express'
import { startServer as startTestServer, withServer } from 'cellserver/testing'
import express from 'express'
import {
  countAllowed, folder, inTurn, newLimiter, PATIENT, pathWithServer, policies, policyFile, request, root, run, startServer, times, until,
  usedOf,
} from './harness.mjs'

process.env.PATH = pathWithServer()
const [, file] = policies
const script = (text, env) => run(process.execPath, ['-e', text, file], { cwd: `${root}/clients/node`, env, timeout: PATIENT })

test("an application's Limiter uses an empty server in each test, and its own afterwards", async t => {
  const production = await startServer(t, policies)
  for (const url of [production.url, undefined]) {
    const seen = []
    const limiter = newLimiter(t, url, { prefix: 'app:', onDecision: decision => seen.push(decision.allowed) })
    const app = express().use(rateLimit(limiter, 'tokens', { key: () => 'a' }), (_, res) => res.end()).listen(0, '127.0.0.1')
    t.after(() => app.close())
    await once(app, 'listening')
    for (const path of [relative('.', file), pathToFileURL(file)]) {
      await withServer(path, { limiter }, async ({ send }) => {
        assert.match((await request(app.address().port)).headers.ratelimit, /r=999999;/)
        await send('CL.ASSIGN', 'a', 'BLOCK', 'EX', 600)
        assert.equal((await request(app.address().port)).status, 429)
        await limiter.charge('a', { name: 'n', rule: '5/1h' }, 1)
        assert.deepEqual(await send('KEYS', 'app:*'), ['app:{a}:n:5/1h'])
        await limiter.close()
      })
    }
    assert.deepEqual(seen, [true, false, true, false])
    const { allowed, source, error } = await limiter.check('a', { policy: 'tokens', fallback: '1/1h' })
    assert.deepEqual([allowed, source, error], [true, url ? 'store' : 'local', undefined])
  }
  assert.equal(await usedOf(production, 'a', 'tokens'), 1)
})

test('a mistake fails the test by name, although the application swallows it', async t => {
  const limiter = newLimiter(t, undefined)
  for (const [call, culprit] of [
    [() => limiter.check('a', ['api', { policy: 'apii', fallback: 'open' }]), /unknown policy 'apii'/],
    [({ url }) => newLimiter(t, url).check('a', { policy: 'apii', fallback: 'open' }), /unknown policy 'apii'/],
    [() => void limiter.charge('a', 'tokns', 5), /unknown policy 'tokns'/],
    [() => limiter.charge('a', 'tokns', 5, { id: 'x' }), /unknown policy 'tokns'/],
    [() => limiter.reserve('a', 'stream'), /unknown policy 'stream'/],
    [() => limiter.reset('a', 'logn'), /unknown policy 'logn'/],
    [() => limiter.wait('a', 'api:gold'), /unknown plan 'gold' in 'api:gold'; the file has pro/],
    [() => limiter.check('a', 'api pro'), /a policy has a name.*'api pro'/],
    [() => limiter.check('a', 'streams'), /'streams' limits requests in flight/],
    [({ send }) => send('CL.CHECK', 'a', 'api:gold', 1), /unknown plan.*: 1/],
    [({ send }) => send('ACL', 'SETUSER', 'default', 'resetkeys').then(() => limiter.check('a', 'api')), /NOPERM/],
  ]) {
    await assert.rejects(withServer(file, { limiter }, server => call(server)?.catch(() => {})), culprit)
  }
  await withServer(file, { limiter }, () => limiter.check('a', ['API:Pro', 'login:pro', 'tokens:']))
})

test("a test's own failure is kept", async t => {
  const limiter = newLimiter(t, undefined)
  const failure = new Error('want 200')
  const failAfter = policy => withServer(file, { limiter }, () => limiter.check('a', policy).then(() => Promise.reject(failure)))
  await assert.rejects(failAfter('api'), error => error === failure)
  await assert.rejects(failAfter('apii'), { message: /'apii'.*want 200/s, cause: failure })
})

test('tests run in parallel and under fake timers, unless they share a Limiter', async t => {
  t.mock.timers.enable()
  await times(4, () => withServer(file, async ({ limiter }) => {
    assert.equal((await limiter.check('a', 'login')).decisive.remaining, 4)
  }))
  const limiter = newLimiter(t, undefined)
  const { send, stop } = await startTestServer(file, { limiter })
  await assert.rejects(startTestServer(file, { limiter }), /another test still uses this Limiter/)
  await assert.rejects(send('GET', undefined), /each word of a command/)
  await times(2, stop)
  await assert.rejects(send('PING'), /is stopped/)
})

test('the cases that the libraries share', async () => {
  const cases = JSON.parse(readFileSync(`${root}/clients/testdata/helpers.json`, 'utf8'))
  const [, shared] = policyFile(cases.policy_file)
  await withServer(shared, async ({ limiter, advance, send }) => {
    for (const { advance_ms, policy, allowed } of cases.time) {
      await advance(advance_ms)
      for (const want of allowed) assert.equal((await limiter.check('a', policy)).allowed, want, `${policy} after ${advance_ms}`)
    }
    for (const faulty of [-1, NaN, '1h', undefined, 1e16]) await assert.rejects(advance(faulty), /the time (is|must be)/)
    // A test may expect the error of its own command.
    for (const { command, text } of cases.rejected) await assert.rejects(send(...command.split(' ')), new RegExp(text))
  })
  await withServer(shared, async ({ limiter, advance, stopClock }) => {
    await stopClock()
    for (const { advance_ms, policy, calls, allowed } of cases.stopped) {
      await advance(advance_ms)
      assert.equal(countAllowed(await inTurn(calls, () => limiter.check('a', policy))), allowed, `${policy} after ${advance_ms}`)
    }
  })
  for (const { command, text } of cases.rejected) {
    await assert.rejects(withServer(shared, ({ url }) => run('redis-cli', ['-u', url, ...command.split(' ')])), new RegExp(text))
  }
})

test('a test that has timed out leaves its Limiter to the next, and fails if it ever ends', async t => {
  const limiter = newLimiter(t, undefined)
  let end
  const hanging = withServer(file, { limiter }, () => limiter.check('a', 'login').then(() => new Promise(resolve => { end = resolve })))
  await until(() => end)
  await withServer(file, { limiter }, async () => {
    end()
    await assert.rejects(hanging, /another test has taken its Limiter/)
    assert.equal((await limiter.check('a', 'login')).decisive.remaining, 4)
  })
})

/** Returns a server that closes each connection and counts it, with a Limiter that uses it. */
async function startClosing(t) {
  const listener = net.createServer(socket => { socket.destroy(); listener.dials++ }).listen(0, '127.0.0.1')
  t.after(() => listener.close())
  await once(listener, 'listening')
  return Object.assign(listener, { dials: 0, limiter: newLimiter(t, `redis://127.0.0.1:${listener.address().port}`) })
}

test('a server that is down is logged during a call, and never before or after it, which Jest forbids', async t => {
  const server = await startClosing(t), { limiter } = server
  const dialsPass = () => (start => until(() => server.dials >= start + 2))(server.dials)
  const logged = () => limiter.lines.splice(0).map(line => line.split(': ')[1])
  await dialsPass()
  assert.deepEqual(logged(), [])

  await limiter.charge('a', { name: 'budget', rule: '10/36500d window' }, 1)
  assert.deepEqual(logged(), ['cannot reach the store', 'charges have not reached the store'])

  // The charge is kept, and is tried again in the background.
  const { now } = Date
  t.mock.method(Date, 'now', () => now() + 3_600_000) // so a line would be due again
  await dialsPass()
  assert.deepEqual(logged(), [])
})

test('after a test, no Limiter logs, and that of the application leaves its real server alone', async t => {
  const [real, unused] = await times(2, () => startClosing(t))
  const dialsPass = n => (start => until(() => unused.dials >= start + n))(unused.dials)
  let fromFactory
  await until(() => real.dials > 0 && unused.dials > 0)
  await withServer(file, { limiter: real.limiter }, ({ url }) => (fromFactory = newLimiter(t, url)).check('a', 'api'))
  await dialsPass(2)
  const { dials } = real
  const { now } = Date
  t.mock.method(Date, 'now', () => now() + 3_600_000) // so a line would be due again
  await dialsPass(3)
  assert.deepEqual([real.dials, ...[real.limiter, unused.limiter, fromFactory].map(({ lines }) => lines.length)], [dials, 0, 0, 0])
})

test('a port that is taken meanwhile is replaced', async t => {
  const other = await startServer(t)
  t.mock.method(net.Server.prototype, 'address', () => ({ port: other.port }), { times: 1 })
  await withServer(file, ({ url }) => assert.notEqual(url, other.url))
})

test('faulty arguments, a faulty file and a missing program are explained', async t => {
  for (const args of [[], [''], [file, newLimiter(t, undefined)], [file, { limiter: undefined }], [file, { limitr: 1 }]]) {
    await assert.rejects(startTestServer(...args), /^TypeError: cellserver: /)
  }
  await assert.rejects(withServer(file, {}), /is the test, a function/)
  await assert.rejects(startTestServer(policyFile(['api minute fast'])[1]), /policies.conf:1: a rule begins with/)
  await assert.rejects(startTestServer('missing.conf'), /missing.conf.*no such file/i)
  await assert.rejects(script("require('cellserver/testing').startServer(process.argv[1])", { PATH: folder() }), /not on the PATH.*go install/)
})

test('a runner that forgets to stop the server, or is killed, leaves nothing behind', async () => {
  for (const end of ['', "process.kill(process.pid, 'SIGKILL')"]) {
    const { stdout, killed } = await script(`require('cellserver/testing').startServer(process.argv[1]).then(async ({ send }) => {
      console.log(JSON.stringify([/process_id:(\\d+)/.exec(await send('INFO'))[1], (await send('CONFIG', 'GET', 'dir'))[1]]))
      ${end}
    })`).catch(error => error)
    assert.ok(!killed, 'the runner has not ended by itself')
    const [pid, dir] = JSON.parse(stdout)
    assert.match(dir, /cellserver-test-/)
    await until(() => !existsSync(dir))
    assert.throws(() => process.kill(Number(pid), 0), { code: 'ESRCH' })
  }
})

test('the library does not load the helper', async () => {
  const { stdout } = await script("require('cellserver'); console.log(Object.keys(require.cache).join())")
  assert.doesNotMatch(stdout, /dist\/testing/)
})
