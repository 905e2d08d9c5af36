// Real servers for the tests. Everything listens on loopback, and ends with its test.
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Limiter } from 'cellserver'

export const root = fileURLToPath(new URL('../../..', import.meta.url))
export const policies = ['--policy-file', join(root, 'deploy/policies.conf')]
export const run = promisify(execFile)
/** A timeout that only a stopped store reaches, however busy the machine is. */
export const PATIENT = 60_000

const scratch = mkdtempSync(join(tmpdir(), 'cellserver-node-'))
const children = new Set()
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

export const folder = () => mkdtempSync(join(scratch, 'd'))

let programs = process.env.CELLSERVER_PROGRAMS
function cellserver() {
  if (!programs) execFileSync('go', ['build', '-o', `${(programs = folder())}/`, './cmd/cellserver'], { cwd: root })
  return join(programs, 'cellserver')
}

/** Returns a PATH on which cellserver/testing finds the server. */
export const pathWithServer = () => `${dirname(cellserver())}:${process.env.PATH}`

/** Returns the first truthy result. An exception counts as "not yet". */
export async function until(condition) {
  for (const end = performance.now() + PATIENT; ; await sleep(20)) {
    let cause
    const result = await Promise.resolve().then(condition).catch(error => { cause = error })
    if (result) return result
    if (performance.now() > end) throw new Error(`still not: ${condition}`, { cause })
  }
}

/** Waits until the assertions hold. */
export const eventually = assertions => until(async () => (await assertions(), true))

/** Returns a server's arguments for a policy file with these lines. */
export function policyFile(lines) {
  const file = join(folder(), 'policies.conf')
  writeFileSync(file, `${lines.join('\n')}\n`)
  return ['--policy-file', file]
}

/** Returns what a caller has used of a policy's first limit, or a stored key of a rule. */
export async function usedOf(server, caller, limit) {
  const reply = async (...words) => (await server.cli(...words)).split('\n')
  if (!limit.includes('/')) {
    const words = await reply('CL.USAGE', caller, limit)
    return Number(words[words.indexOf('used') + 1])
  }
  const words = await reply('CL.MCHECK', caller, limit, 0)
  return words[9] - words[10]
}

/** Ports come from below the range of outgoing connections, which could take one meanwhile. */
export async function freePort() {
  for (;;) {
    const port = 10_000 + Math.floor(Math.random() * 20_000), server = net.createServer()
    const free = await once(server.listen(port, '127.0.0.1'), 'listening').then(() => true, () => false)
    await new Promise(resolve => server.close(resolve))
    if (free) return port
  }
}

/** Starts a process, and waits until it listens on the port. */
export async function startProcess(t, port, command, args, options) {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', data => { output += data })
  const exited = once(child, 'exit')
  const kill = (signal = 'SIGKILL') => (child.kill(signal), exited)
  children.add(child)
  t.after(() => kill())
  await until(async () => {
    if (child.exitCode !== null) return true
    const socket = net.connect(port, '127.0.0.1')
    await once(socket, 'connect')
    return socket.destroy()
  })
  if (child.exitCode !== null) throw new Error(`${command} has exited: ${output}`)
  return { kill, pause: () => pause(child), resume: () => child.kill('SIGCONT'), output: () => output }
}

/** Waits until all threads have stopped. On a busy machine, they answer calls for a while after the signal. */
async function pause(child) {
  child.kill('SIGSTOP')
  if (process.platform !== 'linux') return
  const threads = `/proc/${child.pid}/task`
  await until(() => readdirSync(threads).every(id => readFileSync(`${threads}/${id}/stat`, 'utf8').includes(') T ')))
}

const cli = port => async (...words) =>
  (await run('redis-cli', ['-p', port, ...words].map(String))).stdout.trim()

export async function startServer(t, args = [], port) {
  port ??= await freePort()
  const all = ['--port', port, '--bind', '127.0.0.1', '--dir', folder(), '--save', '', ...args].map(String)
  const started = await startProcess(t, port, cellserver(), all)
  const server = { ...started, port, address: `127.0.0.1:${port}`, url: `redis://127.0.0.1:${port}`, cli: cli(port) }
  await until(async () => !(await server.cli('PING')).startsWith('LOADING'))
  return server
}

/** Starts a server that also has a TLS port, with a self-signed certificate for localhost. */
export async function startTlsServer(t, args = []) {
  const cert = join(folder(), 'cert'), key = join(folder(), 'key'), tlsPort = await freePort()
  await run('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=test',
    '-addext', 'subjectAltName=DNS:localhost', '-out', cert, '-keyout', key])
  const server = await startServer(t, ['--tls-port', tlsPort, '--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', cert, ...args])
  return { ...server, tlsPort, tls: { ca: readFileSync(cert), cert: readFileSync(cert), key: readFileSync(key) } }
}

/** Returns the path of a program. Without it, the test is skipped, or fails if CELLSERVER_REQUIRE_TOOLS is set. */
export function findProgram(t, name) {
  const path = [...process.env.PATH.split(':'), '/usr/sbin'].map(each => join(each, name)).find(each => existsSync(each))
  if (!path && process.env.CELLSERVER_REQUIRE_TOOLS) throw new Error(`${name} is not on the PATH`)
  if (!path) t.skip(`${name} is not on the PATH`)
  return path
}

/** Starts the nginx of clients/testdata before an application, and returns its port. */
export async function startNginx(t, nginx, applicationPort) {
  const dir = folder(), file = join(dir, 'nginx.conf'), port = await freePort()
  const template = readFileSync(join(root, 'clients/testdata/nginx.conf'), 'utf8')
  writeFileSync(file, template.replace('{port}', port).replace('{application_port}', applicationPort))
  await startProcess(t, port, nginx, ['-p', dir, '-c', file, '-e', 'stderr'])
  return port
}

/** Starts a master, its replica and a Sentinel. lines are more of the Sentinel's configuration. */
export async function startSentinel(t, lines = []) {
  const master = await startServer(t, ['--repl-diskless-sync-delay', 0])
  const replica = await startServer(t, ['--replicaof', '127.0.0.1', master.port])
  await inSync(master, replica)
  const port = await freePort(), dir = folder(), file = join(dir, 'sentinel.conf')
  writeFileSync(file, [
    `port ${port}`, 'bind 127.0.0.1', `dir ${dir}`, `sentinel monitor limiter 127.0.0.1 ${master.port} 1`,
    'sentinel down-after-milliseconds limiter 60000', ...lines,
  ].join('\n'))
  await startProcess(t, port, 'redis-server', [file, '--sentinel'])
  return { master, replica, port, cli: cli(port), url: `redis://127.0.0.1:${port}?master_set=limiter` }
}

/** Waits until the replica has all that the master has now. */
export async function inSync(master, replica) {
  const offset = async server => Number(/master_repl_offset:(\d+)/.exec(await server.cli('INFO', 'replication'))[1])
  await until(async () => (await replica.cli('INFO', 'replication')).includes('master_link_status:up'))
  const wanted = await offset(master)
  await until(async () => (await offset(replica)) >= wanted)
}

/** Returns a Limiter whose log lines are in its property lines. */
export function newLimiter(t, url, options) {
  const lines = []
  const settings = { timeoutMs: PATIENT, logger: { warn: line => lines.push(line) }, ...options }
  const limiter = url === undefined ? new Limiter(settings) : new Limiter(url, settings)
  t.after(() => limiter.close())
  return Object.assign(limiter, { lines })
}

/** Waits until the store decides the calls of a Limiter. */
export const connected = limiter =>
  until(async () => (await limiter.check('probe', { name: 'probe', rule: '1/1s' })).source === 'store')

/** Sends a request on a connection of its own. */
export function request(port, path = '/', { body, ...options } = {}) {
  return new Promise((resolve, reject) => {
    http.request({ host: '127.0.0.1', port, path, agent: false, ...options }, async response => {
      const text = Buffer.concat(await response.toArray()).toString()
      resolve({ status: response.statusCode, headers: response.headers, text })
    }).on('error', reject).end(body)
  })
}

export const times = (n, action) => Promise.all(Array.from({ length: n }, (_, i) => action(i)))

export async function inTurn(n, action) {
  const results = []
  for (let i = 0; i < n; i++) results.push(await action(i))
  return results
}

export const countAllowed = decisions => decisions.filter(decision => decision.allowed).length
