// The packed package, installed outside the checkout, and the examples of docs/start/node.md.
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { folder, freePort, inTurn, PATIENT, policies, request, root, run, startProcess, startServer } from './harness.mjs'

const source = join(root, 'clients/node')
const page = readFileSync(join(root, 'docs/start/node.md'), 'utf8')
const examples = [...page.matchAll(/```js\n(.*?)```/gs)].map(match => match[1])

async function install() {
  const copy = folder(), app = folder(), npm = (cwd, ...args) => run('npm', [...args, '--ignore-scripts', '--no-audit'], { cwd })
  // Packing in place would rebuild dist under the other tests.
  cpSync(source, copy, { recursive: true, filter: path => path !== join(source, 'node_modules') })
  await npm(copy, 'pkg', 'delete', 'scripts')
  const tarball = (await npm(copy, 'pack', '--silent')).stdout.trim()
  assert.ok(page.includes(`npm install ./${tarball}`), `docs/start/node.md does not name ${tarball}`)
  writeFileSync(join(app, 'package.json'), '{}')
  await npm(app, 'install', '--prefer-offline', join(copy, tarball))
  for (const name of ['express', 'fastify', 'hono', '@hono/node-server', '@types/express', '@types/node']) {
    mkdirSync(dirname(join(app, 'node_modules', name)), { recursive: true })
    symlinkSync(join(source, 'node_modules', name), join(app, 'node_modules', name))
  }
  return app
}

test('the packed package', { concurrency: true }, async t => {
  const cwd = await install()
  const write = (name, text, store) => {
    writeFileSync(join(cwd, name), text.replace("'redis://127.0.0.1:6379'", `'${store?.url}', { timeoutMs: ${PATIENT} }`))
    return name
  }
  const serve = async (t, text) => {
    const store = await startServer(t, policies), port = await freePort()
    const onLoopback = text.replace('(3000)', `(${port}, '127.0.0.1')`).replace('port: 3000', `port: ${port}, host: '127.0.0.1', hostname: '127.0.0.1'`)
    await startProcess(t, port, process.execPath, [write(`${port}.mjs`, onLoopback, store)], { cwd })
    return { store, port }
  }
  assert.equal(examples.length, 6)
  const [express, fastify, hono, login, budget, plain] = examples

  await Promise.all([
    ...Object.entries({ express, fastify, hono }).map(([name, text]) => t.test(`runs the example for ${name}`, async t => {
      const { store, port } = await serve(t, text), { text: body, headers } = await request(port)
      assert.deepEqual([body, headers.ratelimit], ['hello', '"api";r=19;t=1'])
      await store.cli('CL.DEBIT', 'rl:{127.0.0.1}:api:100/1m', 19, 100, 60, 1000) // the key of the Go library
      assert.equal((await request(port)).status, 429)
    })),

    t.test('runs the examples for logins and budgets', async t => {
      const { port } = await serve(t, `${express}
        const passwordIsRight = body => body.password === 'right', askModel = () => ({ text: 'hi', tokens: 600000 })
        app.use((req, res, next) => { req.user = { id: 7 }; next() })
        ${login}${budget}`)
      const post = async (path, body) =>
        (await request(port, path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })).status
      const tries = await inTurn(8, i => post('/login', { email: i % 2 ? 'A@b' : 'a@b', password: i < 2 ? 'right' : 'wrong' }))
      assert.deepEqual(tries, [204, 204, 401, 401, 401, 401, 401, 429])
      assert.deepEqual(await inTurn(3, () => post('/chat')), [200, 200, 429])
    }),

    t.test('runs the example with require', async t => {
      const { stdout } = await run(process.execPath, [write('plain.cjs', plain, await startServer(t))], { cwd })
      assert.equal(stdout, /\/\/ (.*\n)/.exec(plain.split('console.log')[1])[1])
    }),

    t.test('has types for import and for require', async () => {
      const typed = readFileSync(join(source, 'test/typed.txt'), 'utf8')
      const tsc = [join(source, 'node_modules/typescript/bin/tsc'), '--noEmit', '--strict', '--skipLibCheck', '--module', 'node16']
      await run(process.execPath, [...tsc, write('typed.mts', typed), write('typed.cts', typed)], { cwd })
        .catch(error => assert.fail(error.stdout))
    }),
  ])
})
