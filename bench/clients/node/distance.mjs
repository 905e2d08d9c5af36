// Counts the calls that the store decides, with default settings, through a proxy that adds a round
// trip of 60 ms. The target is 99 %. Half way, the server closes the connection.
//
//     CELLSERVER_PROGRAMS=FOLDER node bench/clients/node/distance.mjs
//
// FOLDER has a cellserver, and clients/node must be built. It needs openssl and redis-cli.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { folder, freePort, newLimiter, run, startServer } from '../../../clients/node/test/harness.mjs'

const ONE_WAY_MS = 30
const CALLS = 500
const INTERVAL_MS = 10

/** Stands in for a test, since the harness ends its processes at the exit. */
const t = { after() {} }

async function startProxy(port) {
  const proxy = net.createServer({ noDelay: true }, client => {
    const upstream = net.connect({ port, host: '127.0.0.1', noDelay: true })
    for (const [from, to] of [[client, upstream], [upstream, client]]) {
      from.on('data', data => setTimeout(() => to.write(data), ONE_WAY_MS))
      from.on('close', () => setTimeout(() => to.destroy(), ONE_WAY_MS)).on('error', () => {})
    }
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return proxy.address().port
}

const cert = join(folder(), 'cert')
const key = join(folder(), 'key')
await run('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=test',
  '-addext', 'subjectAltName=IP:127.0.0.1', '-out', cert, '-keyout', key])
const tlsPort = await freePort()
const server = await startServer(t, ['--tls-port', tlsPort, '--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'])

for (const [name, port, tls] of [['TCP', server.port], ['TLS', tlsPort, { ca: readFileSync(cert) }]]) {
  const limiter = newLimiter(t, `redis://127.0.0.1:${await startProxy(port)}/1`, { timeoutMs: undefined, tls })
  const calls = []
  for (let i = 0; i < CALLS; i++) {
    if (i === CALLS / 2) {
      await Promise.all(calls) // a call in flight would be lost with the connection
      await server.cli('CLIENT', 'KILL', 'TYPE', 'normal')
      await sleep(2 * ONE_WAY_MS)
    }
    calls.push(limiter.check('a', { name: 'n', rule: '100000/1h' }))
    await sleep(INTERVAL_MS)
  }
  const decided = (await Promise.all(calls)).filter(decision => decision.source === 'store').length
  console.log(`${name}: the store decided ${decided} of ${CALLS} calls`, ...limiter.lines)
  await limiter.close()
}
process.exit()
