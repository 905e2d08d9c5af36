// A login that has never worked is a mistake in the setup, and one that has worked can only have outages.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { connected, eventually, inTurn, newLimiter, policies, startSentinel, startServer, until, usedOf } from './harness.mjs'
import { HELLO, startScripted } from './scripted.mjs'

const limit = { name: 'api', rule: '100/1m' }
const outcome = ({ allowed, source, error }) => [allowed, source, error?.code]

describe('logins', { concurrency: true }, () => {
  test('one that is rejected refuses every call that does not fail open, and says so once', async t => {
    const server = await startServer(t, policies)
    await server.cli('ACL', 'SETUSER', 'app', 'on', '>right', '~*', '+@all', '-select')
    await server.cli('CONFIG', 'SET', 'requirepass', 'right')
    for (const [url, code] of [['app:wrong@HOST', 'WRONGPASS'], ['HOST', 'NOAUTH'], ['app:right@HOST/1', 'NOPERM'], [':right@HOST/99', 'ERR']]) {
      const limiter = newLimiter(t, `redis://${url.replace('HOST', server.address)}`)
      for (const limits of [limit, 'api', { policy: 'api', fallback: '5/1m' }, [limit, { ...limit, key: 'b', fail: 'open' }]]) {
        assert.deepEqual(outcome(await limiter.check('a', limits)), [false, 'fail_closed', code], url)
        assert.deepEqual(outcome((await limiter.reserve('a', limits)).decision), [false, 'fail_closed', code], url)
        await assert.rejects(limiter.wait('a', limits), /fails closed/)
      }
      for (const limits of [{ ...limit, fail: 'open' }, { policy: 'api', fallback: 'open' }]) {
        assert.deepEqual(outcome(await limiter.check('a', limits)), [true, 'fail_open', code], url)
      }
      assert.equal(limiter.lines.filter(line => /setup is wrong, so calls are refused/.test(line)).length, 1)
    }
  })

  test('a rejection holds while the server is down, and ends for good when the login works', async t => {
    const first = await startServer(t, ['--requirepass', 'other'])
    const limiter = newLimiter(t, `redis://:mine@${first.address}`)
    await limiter.charge('a', 'tokens', 7)
    await first.kill()
    await until(async () => (await limiter.charge('a', limit, 0)).error.code === 'ECONNREFUSED')
    assert.deepEqual(outcome(await limiter.check('a', limit)), [false, 'fail_closed', 'WRONGPASS'])

    const second = await startServer(t, policies, first.port)
    await connected(limiter)
    await eventually(async () => assert.equal(await usedOf(second, 'a', 'tokens'), 7))
    await second.kill()
    await startServer(t, ['--requirepass', 'other'], first.port)
    await eventually(async () => assert.deepEqual(outcome(await limiter.check(Math.random(), limit)), [true, 'local', 'WRONGPASS']))
  })

  test('a Sentinel can reject it, and only the master can prove it', async t => {
    const { master, url } = await startSentinel(t, ['requirepass secret'])
    assert.deepEqual(outcome(await newLimiter(t, url).check('a', limit)), [false, 'fail_closed', 'NOAUTH'])
    await master.cli('CONFIG', 'SET', 'requirepass', 'other')
    assert.deepEqual(outcome(await newLimiter(t, `${url}&sentinel_password=secret`).check('a', limit)), [false, 'fail_closed', 'NOAUTH'])
  })

  test('only errors about the login count', async t => {
    const withoutHello = error => command => (command.startsWith('hello') ? '-ERR unknown command \'HELLO\'\r\n' : `-${error}\r\n`)
    const atSelect = error => command => (command.startsWith('hello') ? HELLO : `-${error}\r\n`)
    const always = error => () => `-${error}\r\n`
    for (const [source, answer, path = ''] of [
      ['fail_closed', always('DENIED Redis is running in protected mode')],
      ['fail_closed', always('ERR AUTH <password> called without any password configured for the default user')],
      ['fail_closed', withoutHello('ERR invalid password')],
      ['fail_closed', command => (command === 'HELLO 3' ? '-NOAUTH Authentication required.\r\n' : HELLO)],
      ['fail_closed', atSelect('ERR SELECT is not allowed in cluster mode'), '/1'],
      ['local', always('ERR max number of clients reached')],
      ['local', always('LOADING Redis is loading the dataset in memory')],
      ['local', atSelect('BUSY Redis is busy running a script'), '/1'],
    ]) {
      const { address, commands } = await startScripted(t, answer)
      const limiter = newLimiter(t, `redis://:pw@${address}${path}`)
      const decisions = await inTurn(2, () => limiter.check('a', limit))
      assert.deepEqual(decisions.map(decision => decision.source), [source, source], `${decisions[0].error.message}, after ${commands}`)
    }
  })
})
