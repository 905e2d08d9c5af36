// Compares the CPU time of a decision, in the client plus the store, with rate-limiter-flexible on Redis.
//
//     node bench/clients/node/compare.mjs CELLSERVER REDIS_SERVER FOLDER [SECONDS_A_ROUND]
//
// FOLDER is one in which npm has installed rate-limiter-flexible. clients/node must be built, and all
// contenders use its ioredis. Each has a client process and a server of its own, and their rounds are
// interleaved. It needs Linux. A decision that the store did not make ends the run.
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

const CONCURRENCY = 64
const KEYS = 10_000
const ROUNDS = 5
const COUNT = 100_000 // an hour, so that every call is allowed and writes

const ours = createRequire(new URL('../../../clients/node/package.json', import.meta.url))

function cellserver(port, limits) {
  const limiter = new (ours('cellserver').Limiter)(`redis://127.0.0.1:${port}`, { timeoutMs: 10_000 })
  return async key => {
    const decision = await limiter.check(key, limits)
    if (decision.error || !decision.allowed) throw decision.error ?? new Error('refused')
  }
}

function flexible(port, folder, options) {
  const { RateLimiterRedis } = createRequire(join(resolve(folder), 'package.json'))('rate-limiter-flexible')
  const storeClient = new (ours('ioredis').Redis)(port, '127.0.0.1', options)
  const limiter = new RateLimiterRedis({ storeClient, points: COUNT, duration: 3600 })
  return async key => { await limiter.consume(key) }
}

// The first is the reference.
const contenders = [
  { name: 'rate-limiter-flexible', onRedis: true, connect: (port, folder) => flexible(port, folder, {}) },
  { name: 'the same, auto-pipelined', onRedis: true, connect: (port, folder) => flexible(port, folder, { enableAutoPipelining: true }) },
  { name: 'cellserver, a rule', connect: port => cellserver(port, { name: 'api', rule: `${COUNT}/1h window` }) },
  { name: 'cellserver, a policy', connect: port => cellserver(port, 'api') },
]

function client(index, port, folder) {
  const decide = contenders[index].connect(Number(port), folder)
  process.on('disconnect', () => process.exit())
  process.on('message', async seconds => {
    const end = performance.now() + seconds * 1000, before = process.cpuUsage()
    let decisions = 0
    await Promise.all(Array.from({ length: CONCURRENCY }, async () => {
      while (performance.now() < end) await decide(`user${decisions++ % KEYS}`)
    }))
    const { user, system } = process.cpuUsage(before)
    process.send({ decisions, micros: user + system })
  })
}

/** Returns the CPU time of all threads of a process. */
function cpuMicros(pid) {
  const nanos = task => Number(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8').split(' ')[0])
  return readdirSync(`/proc/${pid}/task`).reduce((sum, task) => sum + nanos(task), 0) / 1000
}

async function startServer(program, args) {
  const listener = net.createServer().listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const { port } = listener.address()
  await new Promise(done => listener.close(done))
  const server = spawn(program, ['--port', port, '--bind', '127.0.0.1', '--save', '', ...args], { stdio: 'ignore' })
  process.on('exit', () => server.kill('SIGKILL'))
  for (; server.exitCode === null; await sleep(50)) {
    const socket = net.connect(port, '127.0.0.1')
    if (await once(socket, 'connect').then(() => socket.destroy(), () => false)) return { pid: server.pid, port }
  }
  throw new Error(`${program} has exited`)
}

async function compare(cellserver, redis, folder, seconds = 1.5) {
  const dir = mkdtempSync(join(tmpdir(), 'cellserver-bench-')), policies = join(dir, 'policies.conf')
  writeFileSync(policies, `api hour ${COUNT}/1h window\n`)
  process.on('exit', () => rmSync(dir, { recursive: true }))
  process.on('SIGINT', () => process.exit(1))
  for (const [i, c] of contenders.entries()) {
    c.server = await startServer(c.onRedis ? redis : cellserver, ['--dir', dir, ...(c.onRedis ? [] : ['--policy-file', policies])])
    c.client = fork(fileURLToPath(import.meta.url), [i, c.server.port, folder]).on('exit', () => process.exit(1))
    c.rounds = []
  }
  for (let round = 0; round <= ROUNDS; round++) { // the first warms up
    for (const c of round % 2 ? contenders : contenders.toReversed()) {
      const before = cpuMicros(c.server.pid)
      c.client.send(Number(seconds))
      const [{ decisions, micros }] = await once(c.client, 'message')
      const client = micros / decisions, store = (cpuMicros(c.server.pid) - before) / decisions
      if (round > 0) c.rounds.push({ client, store, total: client + store })
    }
  }
  const sorted = values => values.toSorted((a, b) => a - b), median = values => sorted(values)[ROUNDS >> 1]
  console.log(`CPU microseconds a decision at ${CONCURRENCY} concurrent calls, medians of ${ROUNDS} rounds. The target is a ratio of at most 0.45 for a rule.`)
  console.table(Object.fromEntries(contenders.map(({ name, rounds }) => {
    const ratios = sorted(rounds.map((round, i) => round.total / contenders[0].rounds[i].total)).map(ratio => ratio.toFixed(2))
    const times = ['client', 'store', 'total'].map(part => [part, Number(median(rounds.map(round => round[part])).toFixed(1))])
    return [name, { ...Object.fromEntries(times), ratio: `${ratios[ROUNDS >> 1]} (${ratios[0]} to ${ratios.at(-1)})` }]
  })))
  process.exit()
}

const args = process.argv.slice(2)
if (process.send) {
  client(...args)
} else if (args.length >= 3) {
  await compare(...args)
} else {
  console.error('usage: compare.mjs CELLSERVER REDIS_SERVER FOLDER_WITH_RATE_LIMITER_FLEXIBLE [SECONDS_A_ROUND]')
  process.exitCode = 2
}
