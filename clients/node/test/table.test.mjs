// The cases of clients/testdata/middleware.json, for every framework on its real server behind nginx.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  eventually, findProgram, folder, freePort, inTurn, policyFile, root, startNginx, startProcess, startServer, startTlsServer,
} from './harness.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/middleware.json'), 'utf8'))
const UPGRADE = { Connection: 'Upgrade', Upgrade: 'websocket', 'Sec-WebSocket-Version': '13', 'Sec-WebSocket-Key': 'dGhlIHNhbXBsZSBub25jZQ==' }
const CLOSE_FRAME = 0x88
const UNTIL_MS = 10_000

/** The program and its arguments, for each framework of table-app.mjs. */
const COMMANDS = {
  express: ['node'], express4: ['node'], fastify: ['node'], hono: ['node'],
  bun: ['bun', '--no-install'], deno: ['deno', 'run', '--allow-all', '--no-lock', '--cached-only'],
}

/** Resolves to a response. A stream or a WebSocket is left open, for its hangUp. */
function visit(port, path, visitor, headers, handler) {
  return new Promise((resolve, reject) => {
    const request = http.get({ host: '127.0.0.1', port, path, headers, localAddress: `127.0.1.${visitor}`, agent: false })
    request.on('error', reject).on('response', async response => {
      const isEndless = handler === 'stream' && response.statusCode === 200
      if (isEndless) await once(response.on('error', () => {}), 'data')
      const body = isEndless ? '' : Buffer.concat(await response.toArray()).toString()
      resolve({ status: response.statusCode, headers: response.headers, body, hangUp: () => request.destroy() })
    }).on('upgrade', async (response, socket, head) => {
      const [frame] = head.length > 0 ? [head] : await once(socket, 'data')
      resolve({ status: 101, isClosed: frame[0] === CLOSE_FRAME, headers: response.headers, hangUp: () => socket.destroy() })
    })
  })
}

async function play({ handler, steps }, path, { framework, ports, output }) {
  const held = []
  for (const step of steps) {
    if (step.hang_up) {
      for (const response of held.splice(0)) response.hangUp()
      continue
    }
    const send = async visitor => {
      const headers = { ...step.send, ...(handler === 'socket' && UPGRADE) }
      const response = await visit(step.direct ? ports.application : ports.nginx, path, visitor, headers, handler)
      // express-ws answers the handshake before any middleware runs, so a refusal can only close the WebSocket.
      if (response.isClosed && framework.startsWith('express')) response.status = 429
      if (step.hold && response.status < 400) held.push(response)
      else response.hangUp()
      return response
    }
    const sendAll = () => inTurn(step.visitors.length, i => send(step.visitors[i]))
    let responses = await sendAll()
    const end = performance.now() + UNTIL_MS
    while (step.until && responses[0].status !== step.statuses[0] && performance.now() < end) responses = await sendAll()

    const { headers, body } = responses.at(-1)
    const logged = () => output().split('\n').filter(line => line.startsWith(`${path} `)).join('\n')
    assert.deepEqual(responses.map(({ status }) => status), step.statuses, `${JSON.stringify(step)} got ${responses.map(({ status }) => status)}\n${logged()}`)
    for (const [name, pattern] of Object.entries(step.headers ?? {})) assert.match(headers[name] ?? '', new RegExp(`^(?:${pattern})$`), name)
    for (const name of step.lacks ?? []) assert.equal(headers[name], undefined, name)
    if (step.body) assert.match(body, new RegExp(step.body))
    if (step.log) await eventually(() => assert.match(logged(), new RegExp(step.log, 'i')))
  }
}

test('middleware behind nginx', { skip: process.platform !== 'linux' && 'only Linux has all of 127.0.0.0/8' }, async t => {
  const nginx = findProgram(t, 'nginx')
  const redis = nginx && findProgram(t, 'redis-server')
  if (!redis) return
  const store = await startTlsServer(t, [...policyFile(file.policy_file), '--tls-auth-clients', 'no'])
  await store.cli('ACL', 'SETUSER', 'limited', ...file.limited_user.split(' '))
  const redisPort = await freePort()
  await startProcess(t, redisPort, redis, ['--port', `${redisPort}`, '--bind', '127.0.0.1', '--save', '', '--dir', folder()])
  const urls = {
    default: store.url,
    'no policies': (await startServer(t)).url,
    'no permission': `redis://limited:secret@${store.address}`,
    'wrong password': `redis://limited:wrong@${store.address}`,
    redis: `redis://127.0.0.1:${redisPort}`,
    'TLS to a plain port': `rediss://${store.address}`,
    'plain to a TLS port': `redis://127.0.0.1:${store.tlsPort}`,
    'unknown certificate': `rediss://127.0.0.1:${store.tlsPort}`,
    down: `redis://127.0.0.1:${await freePort()}`,
  }

  for (const [framework, [name, ...flags]] of Object.entries(COMMANDS)) await t.test(framework, async t => {
    const program = name === 'node' ? process.execPath : findProgram(t, name)
    if (!program) return
    await store.cli('FLUSHALL')
    const application = await freePort()
    const ports = { application, nginx: await startNginx(t, nginx, application) }
    const args = [framework, `${application}`, JSON.stringify({ ...urls, 'web server': `redis://127.0.0.1:${ports.nginx}` })]
    const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
    const { output } = await startProcess(t, application, program, [...flags, join(import.meta.dirname, 'table-app.mjs'), ...args], { env })
    for (const [i, each] of file.cases.entries()) await t.test(each.about, () => play(each, `/${i}`, { framework, ports, output }))
  })
})
