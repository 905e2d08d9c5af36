// What one connection writes and reads: its handshake, its shared writes, and whose reply is whose.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import net from 'node:net'
import { test } from 'node:test'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { Connection } from '../dist/connection.js'
import { Unanswered } from '../dist/error.js'
import { Link } from '../dist/socket.js'
import { connected, newLimiter, PATIENT, times, until } from './harness.mjs'
import { HELLO, startScripted } from './scripted.mjs'

const limit = { name: 'api', rule: '1000000/1m' }
const allowed = remaining => `*5\r\n:0\r\n:1000000\r\n:${remaining}\r\n:-1\r\n:1000\r\n`
const ignore = () => {}

function newConnection(t, address, settings) {
  const connection = new Connection(address, {
    db: 0, timeoutMs: PATIENT, connectTimeoutMs: PATIENT, onLost: ignore, onLogin: ignore, onWritten: ignore, ...settings,
  })
  t.after(() => connection.abort())
  return connection
}

test('the handshake falls back to AUTH for a server without HELLO', async t => {
  const name = 'SETNAME cellserver-limiter'
  const unknown = '-ERR unknown command \'hello\'\r\n'
  for (const [login, replies, want] of [
    [{}, {}, [`hello 3 ${name}`]],
    [{ password: 'pw', db: 2 }, {}, [`hello 3 AUTH default pw ${name}`, 'select 2']],
    [{ username: 'app' }, {}, [`hello 3 AUTH app  ${name}`]],
    [{}, { hello: unknown }, [`hello 3 ${name}`, 'hello 3']],
    [{ username: 'app', password: 'pw', db: 1 }, { hello: '-NOPROTO no\r\n' }, [`hello 3 AUTH app pw ${name}`, 'auth app pw', 'select 1']],
    [{ password: 'pw' }, { hello: unknown, auth: '-ERR Client sent AUTH, but no password is set\r\n' },
      [`hello 3 AUTH default pw ${name}`, 'hello 3 AUTH default pw', 'auth pw']],
  ]) {
    const { address, commands } = await startScripted(t, command => replies[command.split(' ')[0]] ?? '+OK\r\n')
    assert.equal(await newConnection(t, address, login).send({ command: 'ping', args: [], timeoutMs: PATIENT }), 'OK')
    assert.deepEqual(commands, [...want, 'ping'])
  }
})

test('a reply that is invalid or unasked for ends the link, and other push messages are skipped', async t => {
  const replies = ['?\r\n', allowed(1) + allowed(2), `>2\r\n+invalidate\r\n_\r\n${allowed(3)}`]
  const { address, commands } = await startScripted(t, command => (/^hello/i.test(command) ? HELLO : replies.shift()))
  const limiter = newLimiter(t, `redis://${address}`)
  assert.equal((await limiter.check('a', limit)).error.code, 'DISCONNECTED')
  for (const remaining of [1, 3]) assert.equal((await limiter.check('a', limit)).decisive.remaining, remaining)
  assert.equal(commands.filter(command => command.includes('SETNAME')).length, 3)
})

test('a call on an idle link is written in its own turn, and calls that arrive together share a write', async t => {
  const { address } = await startScripted(t, command => (/^hello/i.test(command) ? HELLO : allowed(1)))
  const limiter = newLimiter(t, `redis://${address}`)
  await connected(limiter)
  const writes = t.mock.method(Link.prototype, 'flush').mock
  await times(64, i => limiter.check(i, limit))
  assert.equal(writes.callCount(), 1)

  // Each callback stands for an HTTP request of the same turn.
  writes.resetCalls()
  const writesBefore = []
  await times(64, i => new Promise(resolve => setImmediate(() => {
    writesBefore.push(writes.callCount())
    resolve(limiter.check(i, limit))
  })))
  assert.deepEqual([writesBefore, writes.callCount()], [[0, ...Array(63).fill(1)], 2])
})

/** Its reply to a command has the number in the command's key. Replies come in random pieces, after random pauses. */
async function startErratic(t, random) {
  const server = { connections: 0, numbers: [] }
  const listener = net.createServer(socket => {
    server.connections++
    let input = ''
    let output = ''
    let writing = false
    socket.setNoDelay().on('error', ignore).on('data', async data => {
      input += data
      for (let frame; (frame = /^\*(\d+)\r\n/.exec(input));) {
        const lines = input.split('\r\n')
        const count = 1 + 2 * frame[1]
        if (lines.length <= count) break
        input = lines.slice(count).join('\r\n')
        const [, number] = /caller(\d+)/.exec(lines[4]) ?? []
        if (number) server.numbers.push(Number(number))
        output += !number ? HELLO : number % 7 === 0 ? `-ERR caller${number}\r\n` : allowed(number)
      }
      if (writing) return
      for (writing = true; output; await (random(12) === 0 ? sleep(random(8)) : nextTurn())) {
        const length = 1 + random(random(2) ? 8 : 200)
        socket.write(output.slice(0, length))
        output = output.slice(length)
      }
      writing = false
    })
  })
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => listener.close())
  return Object.assign(server, { address: `127.0.0.1:${listener.address().port}` })
}

function seeded(seed) {
  return n => (seed = (seed * 48271) % 0x7fffffff) % n
}

/** Waits for some microtasks, turns or milliseconds, and so reaches any point of a call. */
async function somePause(random) {
  const step = [ignore, nextTurn, () => sleep(1)][random(3)]
  for (let i = random(8); i > 0; i--) await step()
}

const CALLERS = 6
/** The least number of calls. A test goes on until each outcome has occurred, which depends on the machine's speed. */
const CALLS = 360
const numberOf = ({ message }) => Number(/caller(\d+)/.exec(message)?.[1])

for (const seed of [1, 2, 3]) {
  test(`no command gets another's reply, also after its timeout, with seed ${seed}`, async t => {
    const random = seeded(seed)
    const server = await startErratic(t, seeded(seed + 1000))
    const connection = newConnection(t, server.address)
    const send = (number, options) => connection.send({ command: 'get', args: [`caller${number}`], probes: 'always', ...options })
    const written = []
    let late = 0
    let calls = 0
    await times(CALLERS, async () => {
      while (calls < CALLS || late === 0) {
        const number = calls++
        await somePause(random)
        const options = { timeoutMs: [1, 2, 4, PATIENT][random(4)], atMostOnce: random(4) === 0, asking: random(8) === 0 }
        const got = await send(number, options).catch(error => {
          if (!(error instanceof Unanswered)) throw error
          late++
          return error.late()
        }).then(reply => reply[2], numberOf)
        assert.equal(got, number)
        written.push(number)
      }
    })
    assert.deepEqual([server.numbers.toSorted(), server.connections], [written.toSorted(), 1])
    assert.equal((await send(1, { timeoutMs: PATIENT }))[2], 1)
  })

  test(`no caller gets another's decision, wherever others abort or time out, with seed ${seed}`, async t => {
    const random = seeded(seed)
    const server = await startErratic(t, seeded(seed + 1000))
    const limiter = newLimiter(t, `redis://${server.address}`, { timeoutMs: 4 })
    const outcomes = new Set()
    let calls = 0
    await times(CALLERS, async () => {
      while (calls < CALLS || outcomes.size < 4) {
        const number = calls++
        await somePause(random)
        const key = `caller${number}`
        const controller = new AbortController()
        const aborting = somePause(random).then(() => controller.abort('aborted'))
        await somePause(random)
        const decision = await [
          () => limiter.check(key, limit), () => limiter.charge(key, limit, 1), () => limiter.wait(key, limit, { signal: controller.signal }),
        ][random(3)]().catch(reason => { assert.equal(reason, 'aborted') })
        await aborting
        const outcome = decision ? decision.error?.code ?? 'store' : 'aborted'
        outcomes.add(outcome)
        if (outcome === 'store') assert.deepEqual([decision.key, decision.decisive.remaining], [key, number])
        if (outcome === 'ERR') assert.equal(numberOf(decision.error), number)
      }
    })
    assert.deepEqual([...outcomes].sort(), ['ERR', 'TIMEOUT', 'aborted', 'store'])
    const { decisive } = await until(async () => {
      const decision = await limiter.check('caller999998', limit)
      return decision.source === 'store' && decision
    })
    assert.deepEqual([decisive.remaining, server.connections], [999998, 1])
  })
}
