// The packed package, installed outside the checkout, and the manual's examples. Each example is
// compiled under tsc --strict, and then run.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { folder, freePort, inTurn, PATIENT, policies, request, root, run, startProcess, startServer, until } from './harness.mjs'

const source = join(root, 'clients/node')
const read = path => readFileSync(join(root, path), 'utf8')

function examples(path, count) {
  const found = [...read(path).matchAll(/```[jt]s\n(.*?)```/gs)].map(match => match[1])
  if (count) assert.equal(found.length, count, `the examples of ${path}`)
  return found
}

const PAGE = 'docs/reference/node-frameworks.md'
const [first] = examples('docs/start/node.md', 1)
const [readme] = examples('clients/node/README.md', 1)
const [express, fastify, hono, login, ownRefusal, answer, chat] = examples(PAGE, 7)
const [fastifyBody, honoBody] = [...read(PAGE).matchAll(/, return\s`(.*?)`/g)].map(match => match[1])
// These run to their end, and a comment after a console.log says what it prints.
const scripts = ['docs/reference/node.md', ...readdirSync(join(root, 'docs/how-to')).map(name => `docs/how-to/${name}`)]
  .flatMap(path => examples(path))

/** Puts routes before the last line of an example, which listens. */
const withRoutes = (example, routes) => example.replace(/.*\n$/, listen => `${routes}\n${listen}`)

// The test chooses what the model does by the customer's name, and sees on stdout how far it is.
const MODEL = `
  let customer = ''
  let closed: Promise<unknown>
  function customerOf({ headers, socket }: import('node:http').IncomingMessage) {
    customer = String(headers['x-customer'])
    closed = new Promise(resolve => socket.on('close', resolve))
    void closed.then(() => console.log('closed', headers['x-customer']))
    console.log('asking', customer)
    return customer
  }
  async function* askModel() {
    if (customer === 'fails-at-once') throw new Error('no model')
    yield { text: 'a', tokens: 300 }
    if (customer === 'fails') throw new Error('no more')
    if (customer === 'hangs-up') await closed.then(() => new Promise(resolve => setTimeout(resolve, 20)))
    yield { text: 'b', tokens: 2500 }
    if (customer === 'hangs-up') yield { text: 'never asked for', tokens: 1 }
  }
`
const streaming = (example, route) => withRoutes(
  example.replace(/.*rateLimit\(.*\n/, ''),
  answer + MODEL + route.replace('2000 })', "$&; console.log('reserved', customer)"),
)

const programs = {
  first, readme, express, fastify, hono,
  ...Object.fromEntries(scripts.map((text, i) => [`script-${i}`, text])),
  policy: first.replace(/\{ name: .*? \}/, "'api'"),
  routes: withRoutes(first, `const passwordIsRight = async (body: { password: string }) => body.password === 'right'\n${login}${ownRefusal}`),
  'express-stream': streaming(express, chat),
  'fastify-stream': streaming(fastify, `app.post('/chat', async (request, reply) => {
    const reservation = await limiter.reserve(customerOf(request.raw), 'tokens', { cost: 2000 })
    return reservation.decision.allowed ? ${fastifyBody} : reply.code(429).send()
  })`),
  'hono-stream': streaming(hono.replace('Hono()', "Hono<{ Bindings: import('@hono/node-server').HttpBindings }>()"), `app.post('/chat', async c => {
    const reservation = await limiter.reserve(customerOf(c.env.incoming), 'tokens', { cost: 2000 })
    return reservation.decision.allowed ? ${honoBody} : c.body(null, 429)
  })`),
}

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
  const tsc = [join(source, 'node_modules/typescript/bin/tsc'), '--strict', '--skipLibCheck', '--module', 'node16', '--target', 'es2022']
  await run(process.execPath, [...tsc, ...files.map(([name]) => name)], { cwd }).catch(error => assert.fail(error.stdout))
}

test('the packed package', { concurrency: 3 }, async t => {
  const cwd = await install()
  await compile(cwd)
  const prepare = async (t, name) => {
    const store = await startServer(t, policies)
    const port = await freePort()
    const file = join(cwd, `${name}.mjs`)
    writeFileSync(file, readFileSync(file, 'utf8')
      .replace("'redis://127.0.0.1:6379'", `'${store.url}', { timeoutMs: ${PATIENT} }`)
      .replace('listen(3000)', `listen(${port}, '127.0.0.1')`)
      .replace('port: 3000', `port: ${port}, host: '127.0.0.1', hostname: '127.0.0.1'`))
    return { store, port, file }
  }
  const serve = async (t, name) => {
    const { store, port, file } = await prepare(t, name)
    return { store, port, app: await startProcess(t, port, process.execPath, [file], { cwd }) }
  }
  const useUp = store => store.cli('CL.DEBIT', 'rl:{127.0.0.1}:api:100/1m', 19, 100, 60, 1000) // the key of the Go library

  await Promise.all([
    ...scripts.map((text, i) => t.test(`runs script ${i + 1} of the manual`, async t => {
      const { stdout } = await run(process.execPath, [(await prepare(t, `script-${i}`)).file], { cwd })
      const printed = [...text.matchAll(/console\.log.* \/\/ (.*\n)/g)].map(match => match[1]).join('')
      if (printed) assert.equal(stdout, printed)
    })),

    t.test('loads with require', async () => {
      const script = "['express', 'fastify', 'hono'].map(name => require(`cellserver/${name}`).rateLimit(new (require('cellserver').Limiter)(), 'api')).length"
      assert.equal((await run(process.execPath, ['-p', script], { cwd })).stdout, '3\n')
    }),

    ...['first', 'readme'].map(name => t.test(`runs the example "${name}"`, async t => {
      const { store, port } = await serve(t, name)
      const { text, headers } = await request(port)
      assert.deepEqual([text, headers.ratelimit], ['hello', '"api";r=19;t=1'])
      await useUp(store)
      assert.equal((await request(port)).status, 429)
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
      assert.match(headers['access-control-expose-headers'], /^Retry-After, ?RateLimit$/)
    })),

    t.test('runs the examples for a login and a refusal', async t => {
      const { port } = await serve(t, 'routes')
      const tries = await inTurn(9, async i => {
        const body = JSON.stringify({ email: i % 2 ? 'A@b' : 'a@b', password: i === 2 ? 'right' : 'wrong' })
        return (await request(port, '/login', { method: 'POST', headers: { 'content-type': 'application/json' }, body })).status
      })
      assert.deepEqual(tries, [401, 401, 204, 401, 401, 401, 401, 401, 429])
      const { status, text } = (await inTurn(3, () => request(port, '/search')))[2]
      assert.deepEqual([status, text], [429, '{"error":"slow down"}'])
    }),

    ...['express', 'fastify', 'hono'].map(name => t.test(`${name} settles a streamed response however it ends`, async t => {
      const { store, port, app } = await serve(t, `${name}-stream`)
      const used = async customer => 1_000_000 - (await store.cli('CL.CHECK', customer, 'tokens', 0)).split('\n')[10]
      const settlesAt = (customer, cost) => until(async () => assert.equal(await used(customer), cost) ?? true)
      const post = customer => request(port, '/chat', { method: 'POST', headers: { 'x-customer': customer } })
      const open = customer => {
        const socket = net.connect(port, '127.0.0.1').on('error', () => {})
        socket.write(`POST /chat HTTP/1.1\r\nHost: h\r\nX-Customer: ${customer}\r\nContent-Length: 0\r\n\r\n`)
        t.after(() => socket.destroy())
        return socket
      }

      assert.equal((await post('whole')).text, 'ab')
      await settlesAt('whole', 2800)
      await store.cli('CL.CHARGE', 'poor', 'tokens', 999_000)
      assert.deepEqual([(await post('poor')).status, await used('poor')], [429, 999_000])

      for (const [customer, cost] of [['fails', 300], ['fails-at-once', 0]]) {
        open(customer)
        await until(() => app.output().includes(`reserved ${customer}\n`))
        await settlesAt(customer, cost)
      }

      const socket = open('hangs-up')
      await once(socket, 'data')
      socket.destroy()
      await settlesAt('hangs-up', 2800) // with the part that the model was working on

      await store.pause()
      const early = open('early')
      await until(() => app.output().includes('asking early'))
      early.destroy()
      await until(() => app.output().includes('closed early'))
      store.resume()
      await until(() => app.output().includes('reserved early'))
      await settlesAt('early', 0)
      assert.doesNotMatch(app.output(), /cellserver: /)
    })),
  ])
})
