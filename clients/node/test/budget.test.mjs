// 200 concurrent streams on 4 workers, against one budget.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { folder, freePort, newLimiter, PATIENT, request, root, startProcess, startServer, times, until } from './harness.mjs'

const ESTIMATE = 200
const sum = numbers => numbers.reduce((total, n) => total + n, 0)

async function start(t, kind, count, ...timeoutMs) {
  const rule = `${count}/36500d window`
  const file = join(folder(), 'policies.conf')
  writeFileSync(file, `tokens all ${rule}\n`)
  const server = await startServer(t, ['--policy-file', file])
  const limit = kind === 'policy' ? { policy: 'tokens', fallback: rule } : { name: 'tokens', rule }
  const ports = await times(4, async () => {
    const port = await freePort()
    const args = [join(root, 'clients/node/test/streamer.mjs'), server.url, port, JSON.stringify(limit), ...timeoutMs]
    await startProcess(t, port, process.execPath, args)
    return port
  })
  const observer = newLimiter(t, server.url)
  const used = async () => count - (await observer.check('acme', { ...limit, cost: 0 })).decisive.remaining

  /** Resolves once the reservation is made, to a function that ends the stream and returns its cost. */
  const open = async i => {
    const req = http.request({ host: '127.0.0.1', port: ports[i % 4], method: 'POST', agent: false }).on('error', () => {})
    req.flushHeaders()
    const [res] = await once(req, 'response')
    if (res.statusCode === 429) return void req.destroy()
    return async () => {
      const cost = 1 + ((i * 37) % ESTIMATE)
      req.write(Buffer.of(cost))
      await once(res, 'data')
      if (i % 5 === 0) req.destroy()
      else await Promise.all([once(res, 'end'), req.end()])
      return cost
    }
  }
  const closeAll = async () => sum(await times(4, async i => Number((await request(ports[i], '/close')).text)))
  return { server, used, open, closeAll }
}

const finish = async streams => sum(await Promise.all(streams.map(end => end())))

for (const kind of ['rule', 'policy']) {
  test(`streams never overdraw a ${kind}, and use the sum of their costs`, async t => {
    const { used, open, closeAll } = await start(t, kind, 150 * ESTIMATE, PATIENT)
    const streams = (await times(200, open)).filter(Boolean)
    assert.deepEqual([streams.length, await used()], [150, 150 * ESTIMATE])
    const costs = await finish(streams)
    await until(async () => (await used()) === costs)
    assert.deepEqual([await closeAll(), await used()], [0, costs])
  })

  test(`a store that stops for 3 seconds gets no charge to a ${kind} twice, and misses none uncounted`, async t => {
    const { server, used, open, closeAll } = await start(t, kind, 1_000_000)
    const before = await times(100, open)
    await server.pause()
    const stopped = sleep(3000)
    const [early, during] = await Promise.all([finish(before.slice(0, 70)), times(100, i => open(100 + i))])
    const middle = await finish(during.slice(0, 70))
    await stopped
    server.resume()
    const costs = early + middle + await finish([...before.slice(70), ...during.slice(70)])
    await until(async () => (await used()) === costs)
    assert.deepEqual([await closeAll(), await used()], [0, costs])
  })
}
