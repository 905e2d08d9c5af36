// The packed package, installed outside the checkout, and the manual's examples. Each example is
// compiled under tsc --strict, and then run.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import {
  eventually, folder, freePort, inTurn, PATIENT, policies, policyFile, request, root, run, startProcess, startServer, until,
  pathWithServer, times, usedOf,
} from './harness.mjs'

const source = join(root, 'clients/node')
const read = path => readFileSync(join(root, path), 'utf8')

function examples(path, count) {
  const found = [...read(path).matchAll(/```[jt]s\n(.*?)```/gs)].map(match => match[1])
  if (count) assert.equal(found.length, count, `the examples of ${path}`)
  return found
}

const FORWARDED = { 'x-forwarded-for': '203.0.113.7' }
const PAGE = 'docs/reference/node.md'
const [first, byUser] = examples('docs/start/node.md', 2)
const [readme] = examples('clients/node/README.md', 1)
const reference = examples(PAGE, 11)
const [policyTest, shutdown, express, fastify, hono, routeHandler, worker, login, chat] = reference.slice(2)
const [fastifyBody, honoBody] = [...read(PAGE).matchAll(/,\sreturn\s`(.*?)`/g)].map(match => match[1])

// The manual describes these uses without an example.
const limiter = `
  import { Limiter } from 'cellserver'

  export const limiter = new Limiter('redis://127.0.0.1:6379')
`
const withoutServer = `
  import { Limiter } from 'cellserver'

  const limiter = new Limiter()
  const login = { policy: 'login', fallback: '1/15m log', fail: 'closed' } as const
  await limiter.check('alice', login)
  console.log((await limiter.check('alice', login)).allowed) // false
`
const ownRefusal = `
  app.get('/search', rateLimit(limiter, { name: 'search', rule: '2/1h' }, {
    onRefusal: (req, res, decision) => res.json({ error: decision.overLimit ? 'slow down' : 'try later' }),
  }), (req, res) => res.send('found'))
`
const report = `
  import { responseHeaders } from 'cellserver'

  app.post('/report', async (req, res) => {
    const limits = ['streams', { policy: 'tokens', key: organisationOf(req), cost: 2000 }]
    const { decision, add, settle } = await limiter.reserve(userOf(req), limits)
    try {
      res.set(responseHeaders(decision))
      if (!decision.allowed) return res.sendStatus(decision.overLimit ? 429 : 503)
      const { text, tokens } = await writeReport()
      add({ tokens })
      res.send(text)
    } finally {
      await settle()
    }
  })
`

// These run to their end, and a comment after a console.log says what it prints.
const scripts = [...reference.slice(0, 2), withoutServer]

/** Puts routes before the last line of an example, which listens. */
const withRoutes = (example, routes) => example.replace(/.*\n$/, listen => `${routes}\n${listen}`)

// The test chooses what the model does by the customer's name, and sees on stdout how far it is.
const MODEL = `
  let customer = ''
  function organisationOf({ headers, socket }: import('node:http').IncomingMessage) {
    customer = String(headers['x-customer'])
    socket.on('close', () => console.log('closed', headers['x-customer']))
    console.log('asking', customer)
    return customer
  }
  const userOf = ({ headers }: import('node:http').IncomingMessage) => '{' + headers['x-customer'] + '}user'
  async function* askModel({ signal }: { signal: AbortSignal }) {
    const asked = customer
    console.log('running', asked)
    if (asked === 'fails-at-once') throw new Error('no model')
    yield { text: 'a', tokens: 300 }
    if (asked === 'fails') throw new Error('no more')
    if (asked.startsWith('pauses')) {
      await (await import('node:timers/promises')).setTimeout(1e7, null, { signal }).finally(() => console.log('aborted', asked))
    }
    yield { text: 'b', tokens: 2500 }
  }
`
// A check with held lasts until the test asks for /release.
const PASSWORDS = `
  let checks = Promise.withResolvers<void>()
  app.get('/release', (_, res) => { checks.resolve(); checks = Promise.withResolvers(); res.end() })
  async function passwordIsRight({ password, held }: { password: string; held?: boolean }) {
    console.log('checking')
    if (held) await checks.promise
    return password === 'right'
  }
`
/** Ports the manual's stream to the framework of an example. raw is the name of Node's request there. */
function streaming(example, framework, raw, route) {
  const common = chat.slice(0, chat.indexOf('const app =')).replace("import express from 'express'", '')
    .replace('cellserver/express', `cellserver/${framework}`).replaceAll('Of(req)', `Of(${raw})`)
  return withRoutes(common + example.replace(/.*(cellserver'|rateLimit|new Limiter).*\n/g, ''), MODEL + route)
}

const programs = {
  first, readme, express, fastify, hono, worker,
  bundled: first,
  'by-user': first.replace(/app\.use.*\n/, byUser),
  'behind-proxy': first.replace(/app\.use.*\n/, byUser.replace('  key:', "  trustedProxies: ['127.0.0.1'],\n  key:")),
  limiter,
  'policy-test': policyTest,
  next: `${routeHandler}
    const userOf = async (request: Request) => request.url
    for (let i = 0; i < 3; i++) console.log((await GET(new Request('http://host/'))).status)`,
  ...Object.fromEntries(scripts.map((text, i) => [`script-${i}`, text])),
  policy: first.replace(/\{ name: .*? \}/, "'api'"),
  routes: withRoutes(first.replace(/app\.use.*\n/, ''), PASSWORDS + login + ownRefusal),
  'express-stream': chat + MODEL,
  report: `${chat}${report}${MODEL}
    const ended = new Promise(resolve => app.get('/end', (_, res) => resolve(res.end())))
    const writeReport = () => ended.then(() => ({ text: '', tokens: 700 }))`,
  shutdown: chat + shutdown + MODEL,
  'fastify-stream': streaming(fastify, 'fastify', 'req.raw', `app.post('/chat', { preHandler: budget }, async request => ${fastifyBody})`),
  'hono-stream': streaming(hono, 'hono', 'req.env.incoming', `app.post('/chat', budget, c => ${honoBody})`),
}

// It is too large for the tools that every build of the package installs.
const WORKERD = 'workerd@1.20270101.1'
const workerdConfig = port => `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (
        modules = [(name = "main", esModule = embed "bundle.mjs")], compatibilityDate = "2026-04-01", compatibilityFlags = ["nodejs_compat"])),
      (name = "internet", network = (allow = ["local"]))],
    sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]);`

async function install() {
  const copy = folder()
  const app = folder()
  const npm = (cwd, ...args) => run('npm', [...args, '--ignore-scripts', '--no-audit'], { cwd })
  // Packing in place would rebuild dist under the other tests.
  cpSync(source, copy, { recursive: true, filter: path => path !== join(source, 'node_modules') })
  await npm(copy, 'pkg', 'delete', 'scripts')
  const tarball = (await npm(copy, 'pack', '--silent')).stdout.trim()
  assert.ok(read('docs/start/node.md').includes(`npm install ./${tarball}`), `docs/start/node.md does not name ${tarball}`)
  writeFileSync(join(app, 'package.json'), '{}')
  await npm(app, 'install', '--prefer-offline', join(copy, tarball))
  for (const name of ['express', 'cors', 'fastify', '@fastify/cors', 'hono', '@hono/node-server', '@types/express', '@types/cors', '@types/node']) {
    mkdirSync(dirname(join(app, 'node_modules', name)), { recursive: true })
    symlinkSync(join(source, 'node_modules', name), join(app, 'node_modules', name))
  }
  return app
}

/** typed.txt is compiled both for import and for require. */
async function compile(cwd) {
  const typed = read('clients/node/test/typed.txt')
  const files = [['typed.mts', typed], ['typed.cts', typed], ...Object.entries(programs).map(([name, text]) => [`${name}.mts`, text])]
  for (const [name, text] of files) writeFileSync(join(cwd, name), text)
  const tsc = [join(source, 'node_modules/typescript/bin/tsc'), '--strict', '--skipLibCheck', '--module', 'node20', '--target', 'es2025']
  await run(process.execPath, [...tsc, ...files.map(([name]) => name)], { cwd }).catch(error => assert.fail(error.stdout))
}

test('the packed package', { concurrency: 3 }, async t => {
  const cwd = await install()
  await compile(cwd)
  const prepare = async (t, name, serverArguments = policies) => {
    const store = await startServer(t, serverArguments)
    const port = await freePort()
    const file = join(cwd, `${name}.mjs`)
    writeFileSync(file, readFileSync(file, 'utf8')
      .replace("'redis://127.0.0.1:6379'", `'${store.url}', { timeoutMs: ${PATIENT} }`)
      .replace('listen(3000)', `listen(${port}, '127.0.0.1')`)
      .replace('port: 3000', `port: ${port}, host: '127.0.0.1', hostname: '127.0.0.1'`))
    return { store, port, file }
  }
  const serve = async (t, name, serverArguments) => {
    const { store, port, file } = await prepare(t, name, serverArguments)
    return { store, port, app: await startProcess(t, port, process.execPath, [file], { cwd }) }
  }
  const useUp = store => store.cli('CL.DEBIT', 'rl:{127.0.0.1}:api:100/1m', 19, 100, 60, 1000) // the key of the Go library
  const open = (t, port, customer, path = '/chat') => {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {})
    socket.write(`POST ${path} HTTP/1.1\r\nHost: h\r\nX-Customer: ${customer}\r\nContent-Length: 0\r\n\r\n`)
    t.after(() => socket.destroy())
    return socket
  }
  /** Returns a customer's tokens, and its user's places. */
  const usage = (store, customer) => Promise.all([
    usedOf(store, customer, 'tokens'), usedOf(store, `{${customer}}user`, 'streams'),
  ])

  await Promise.all([
    ...scripts.map((text, i) => t.test(`runs script ${i + 1}`, async t => {
      const { stdout } = await run(process.execPath, [(await prepare(t, `script-${i}`)).file], { cwd })
      const printed = [...text.matchAll(/console\.log.* \/\/ (.*\n)/g)].map(match => match[1]).join('')
      if (printed) assert.equal(stdout, printed)
    })),

    t.test('runs the route handler for Next.js', async t => {
      assert.equal((await run(process.execPath, [(await prepare(t, 'next')).file], { cwd })).stdout, '200\n200\n429\n')
    }),

    t.test("runs the worker in Cloudflare's runtime", async t => {
      const { store, port, file } = await prepare(t, 'worker')
      const here = { cwd: folder() }
      await run('npm', ['install', '--prefix', '.', '--prefer-offline', '--ignore-scripts', '--no-audit', WORKERD], here)
      const banner = "--banner:js=import { createRequire } from 'node:module'; const require = createRequire('/');"
      await run(join(source, 'node_modules/.bin/esbuild'), [file, '--bundle', '--platform=node', '--format=esm', '--outfile=bundle.mjs', banner], here)
      writeFileSync(join(here.cwd, 'config.capnp'), workerdConfig(port))
      const workerd = (await run(process.execPath, ['-p', "require('workerd').default"], here)).stdout.trim()
      await startProcess(t, port, workerd, ['serve', 'config.capnp'], here)
      const from = async i => (await request(port, '/', { headers: { 'cf-connecting-ip': `2001:db8::${i}` } })).status
      assert.deepEqual(await inTurn(7, from), [200, 200, 200, 200, 200, 429, 429])
      assert.equal(await store.cli('KEYS', '*'), 'rl:{2001:db8::/64}:api:5/1h')
      await store.kill()
      assert.equal((await request(port)).status, 503)
    }),

    t.test('runs the test of a policy file', async t => {
      cpSync(policies[1], join(cwd, 'policies.conf'))
      await prepare(t, 'limiter', []) // The limiter's own server has no policies, so only the test's server can pass.
      const { stdout } = await run(process.execPath, ['--test', 'policy-test.mjs'], { cwd, env: { PATH: pathWithServer() } })
      assert.match(stdout, / pass 1\n/)
    }),

    t.test('loads with require', async () => {
      const script = "['express', 'fastify', 'hono'].map(name => require(`cellserver/${name}`).rateLimit(new (require('cellserver').Limiter)(), 'api')).length"
      assert.equal((await run(process.execPath, ['-p', script], { cwd })).stdout, '3\n')
    }),

    ...['first', 'readme'].map(name => t.test(`runs the example "${name}"`, async t => {
      const { store, port } = await serve(t, name)
      const { text, headers } = await request(port)
      assert.deepEqual([text, headers.ratelimit], ['hello', '"api";r=19;t=1;a=19;w=1'])
      await useUp(store)
      assert.equal((await request(port)).status, 429)
    })),

    ...[['by-user', '127.0.0.1', {}], ['behind-proxy', '203.0.113.7', FORWARDED]].map(([name, address, forwarded]) => t.test(`runs the example "${name}"`, async t => {
      const { store, port } = await serve(t, name)
      await store.cli('CL.DEBIT', 'rl:{user:42}:api:100/1m', 19, 100, 60, 1000)
      const status = async headers => (await request(port, '/', { headers: { ...forwarded, ...headers } })).status
      const statuses = () => Promise.all([{ 'x-api-key': 'demo-key' }, { 'x-api-key': 'made-up' }, {}].map(status))
      assert.deepEqual(await statuses(), [429, 200, 200])
      await store.cli('CL.DEBIT', `rl:{${address}}:api:100/1m`, 19, 100, 60, 1000)
      assert.deepEqual(await statuses(), [429, 429, 429])
      assert.equal(await status(FORWARDED), name === 'by-user' ? 503 : 429)
    })),

    t.test('runs the first example with a policy', async t => {
      const { store, port } = await serve(t, 'policy')
      await store.cli('CL.ASSIGN', '127.0.0.1', 'PLAN', 'pro')
      assert.match((await request(port)).headers.ratelimit, /^"api\/minute";r=199;/)
    }),

    ...['express', 'fastify', 'hono'].map(name => t.test(`${name} has free preflights, and a 429 that a browser can read`, async t => {
      const { store, port } = await serve(t, name)
      const origin = 'https://shop.example'
      const preflight = () => request(port, '/', { method: 'OPTIONS', headers: { origin, 'access-control-request-method': 'GET' } })
      assert.equal((await preflight()).status, 204)
      assert.equal(await store.cli('DBSIZE'), '0')
      assert.equal((await request(port, '/', { headers: { origin } })).text, 'hello')
      await useUp(store)
      assert.equal((await preflight()).status, 204)
      const { status, headers } = await request(port, '/', { headers: { origin, 'access-control-request-method': 'GET' } })
      assert.deepEqual([status, headers['access-control-allow-origin']], [429, origin])
      assert.match(headers['access-control-expose-headers'], /^Retry-After, ?RateLimit, ?X-Should-Retry$/)
    })),

    t.test('runs the examples for a login and a refusal', async t => {
      const [, logins] = /```conf\n(.*?)```/s.exec(read('docs/how-to/logins.md'))
      const { store, port, app } = await serve(t, 'routes', policyFile([logins]))
      const logIn = async (email, password, held) => (await request(port, '/login', {
        method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ email, password, held }),
      })).status
      const checks = () => app.output().split('checking').length - 1
      /** Returns how many of so many logins at once have reached the check of the password. */
      const atOnce = async (n, email, password) => {
        const before = checks()
        let refused = 0
        const all = times(n, async () => { if (await logIn(email, password, true) === 429) refused++ })
        await until(() => refused + checks() - before === n)
        await request(port, '/release')
        return all.then(() => n - refused)
      }
      const failures = () => usedOf(store, 'ip:127.0.0.1', 'login-address')

      assert.deepEqual([await inTurn(4, () => atOnce(10, 'service', 'right')), await failures()], [[5, 5, 5, 5], 0])
      assert.deepEqual([await atOnce(30, 'victim', 'wrong'), await failures()], [5, 5])
      const tries = await inTurn(9, i => logIn(i % 2 ? 'A@b' : 'a@b', i === 2 ? 'right' : 'wrong'))
      assert.deepEqual([tries, await failures()], [[401, 401, 204, 401, 401, 401, 401, 401, 429], 12])
      assert.deepEqual(await inTurn(9, i => logIn(`user${i}`, 'wrong')), [...Array(8).fill(401), 429])
      assert.equal(await usedOf(store, 'account:user8', 'login-account'), 0)
      const { status, text } = (await inTurn(3, () => request(port, '/search')))[2]
      assert.deepEqual([status, text], [429, '{"error":"slow down"}'])
    }),

    ...['express', 'fastify', 'hono'].map(name => t.test(`${name} settles a streamed response however it ends`, async t => {
      const { store, port, app } = await serve(t, `${name}-stream`)
      const settlesAt = (customer, cost) => eventually(async () => assert.deepEqual(await usage(store, customer), [cost, 0]))
      const post = customer => request(port, '/chat', { method: 'POST', headers: { 'x-customer': customer } })
      const printed = text => until(() => app.output().includes(`${text}\n`))

      const { text, headers } = await post('whole')
      assert.equal(text, 'ab')
      assert.match(headers.ratelimit, /^"api\/minute";r=19;.*"streams\/open";r=4;a=4, "tokens\/month";r=998000;/)
      await settlesAt('whole', 2800)
      await store.cli('CL.CHARGE', 'poor', 'tokens', 999_000)
      assert.deepEqual([(await post('poor')).status, await usage(store, 'poor')], [429, [999_000, 0]])

      for (const [customer, cost] of [['fails', 300], ['fails-at-once', 0]]) {
        open(t, port, customer)
        await printed(`running ${customer}`)
        await settlesAt(customer, cost)
      }

      const socket = open(t, port, 'pauses')
      await once(socket, 'data')
      assert.deepEqual(await usage(store, 'pauses'), [2000, 1])
      socket.destroy()
      await settlesAt('pauses', 300)
      await printed('aborted pauses')

      await store.pause()
      const early = open(t, port, 'early')
      await printed('asking early')
      early.destroy()
      await printed('closed early')
      store.resume()
      await post('afterwards') // the same connection to the store has had the reservation before it
      await settlesAt('early', 0)
      assert.doesNotMatch(app.output(), /cellserver: |running early/)
    })),

    t.test('work that cannot be aborted keeps its place after a hang-up', async t => {
      const { store, port, app } = await serve(t, 'report')
      const uses = want => eventually(async () => assert.deepEqual(await usage(store, 'acme'), want))
      const sockets = Array.from({ length: 5 }, () => open(t, port, 'acme', '/report'))
      await uses([10_000, 5])
      for (const socket of sockets) socket.destroy()
      await until(() => app.output().split('closed acme').length > 5)
      assert.equal((await request(port, '/report', { method: 'POST', headers: { 'x-customer': 'acme' } })).status, 429)
      await request(port, '/end')
      await uses([3500, 0])
    }),

    t.test('SIGTERM in mid-stream settles at what was reported, and ends the process', async t => {
      const { store, port, app } = await serve(t, 'shutdown')
      await once(open(t, port, 'pauses'), 'data')
      assert.deepEqual(await app.kill('SIGTERM'), [0, null])
      assert.deepEqual(await usage(store, 'pauses'), [300, 0])
      assert.doesNotMatch(app.output(), /cellserver: /)
    }),

    t.test('runs as an ESM bundle by esbuild', async t => {
      const [command] = /esbuild app\.mjs.*\n.*/.exec(read('clients/node/README.md'))
      const env = { ...process.env, PATH: `${join(source, 'node_modules/.bin')}:${process.env.PATH}` }
      const { store, port, file } = await prepare(t, 'bundled')
      // The first bundle is run where it can find no package.
      for (const [line, bundle] of [[command, join(folder(), 'b.mjs')], [command.replace(/\\\n.*/, '--packages=external'), join(cwd, 'b.mjs')]]) {
        await run('sh', ['-c', line.replace('app.mjs', file).replace('bundle.mjs', bundle)], { cwd, env })
        const app = await startProcess(t, port, process.execPath, [bundle])
        assert.equal((await request(port)).text, 'hello')
        assert.deepEqual([await store.cli('FLUSHALL'), app.output()], ['OK', ''])
        await app.kill()
      }
    }),
  ])
})
