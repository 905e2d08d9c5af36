// The package as npm installs it from a git URL, by the package.json at the repository's root.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { folder, freePort, inTurn, PATIENT, request, root, run, startProcess, startServer } from './harness.mjs'

test('the two manifests agree', () => {
  const [outer, inner] = ['.', 'clients/node'].map(path => readFileSync(join(root, path, 'package.json'), 'utf8'))
  const own = { '//': null, type: null, scripts: null, devDependencies: null }
  assert.deepEqual({ ...JSON.parse(outer.replaceAll('clients/node/', '')), ...own }, { ...JSON.parse(inner), ...own })
})

test("it limits a request that has only Node's own methods, as in NestJS on Fastify", async t => {
  const [repository, cwd] = [folder(), folder()]
  for (const path of ['package.json', '.gitignore', 'clients/node']) {
    cpSync(join(root, path), join(repository, path), { recursive: true, filter: each => !/(node_modules|dist)$/.test(each) })
  }
  symlinkSync(join(root, 'clients/node/node_modules'), join(repository, 'clients/node/node_modules')) // saves installing the compiler
  await run('sh', ['-c', 'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test'], { cwd: repository })
  writeFileSync(join(cwd, 'package.json'), '{}')
  const [command] = readFileSync(join(root, 'clients/node/README.md'), 'utf8').match(/npm install .*git\+.*/)
  const env = { ...process.env, npm_config_allow_git: 'none' } // the default since npm 12
  await run('sh', ['-c', `${command.replace('/path/to/clone', repository)} --prefer-offline --no-audit`], { cwd, env })

  const [{ url }, port] = [await startServer(t), await freePort()]
  await startProcess(t, port, process.execPath, ['-e', `
    const { Limiter, decisionOf } = require('cellserver')
    const limit = require('cellserver/express').rateLimit(new Limiter('${url}', { timeoutMs: ${PATIENT} }), { name: 'api', rule: '1/1h' })
    require('node:http').createServer((raw, res) => limit(raw, res, error => res.end(error?.message ?? decisionOf({ raw }).source)))
      .listen(${port}, '127.0.0.1')`], { cwd })
  const [first, second] = await inTurn(2, () => request(port))
  assert.deepEqual([first.text, first.headers['x-ratelimit-limit'], second.status], ['store', '1', 429])
})
