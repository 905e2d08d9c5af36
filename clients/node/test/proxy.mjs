// A TCP proxy that stands for the network between a Limiter and its server.
import { once } from 'node:events'
import net from 'node:net'
import { freePort } from './harness.mjs'

/**
 * set chooses the network's state: one of those in clients/testdata/reservations.json, or
 * "closing", which accepts connections and closes them, as a sidecar does without its server.
 */
export async function startNetwork(t, serverPort) {
  const port = await freePort()
  const pairs = new Set()
  let state = 'up'
  const deliver = pair => {
    for (const data of pair.held.splice(0)) pair.server.write(data)
    if (pair.client.destroyed) pair.server.end()
  }
  const listener = net.createServer(client => {
    if (state === 'closing') return void client.on('error', () => {}).destroy()
    const server = net.connect(serverPort, '127.0.0.1')
    const pair = { client, server, held: [], closesAtReply: false }
    pairs.add(pair)
    client.on('error', () => {}).on('data', data => {
      if (state.startsWith('closes at') && /\r\ncl\./i.test(data)) {
        pair.closesAtReply = state === 'closes at the next reply'
        state = 'up'
        if (!pair.closesAtReply) return void client.destroy()
      }
      if (state === 'stalled') pair.held.push(data)
      else if (state !== 'commands lost') server.write(data)
    })
    client.on('close', () => state === 'stalled' || server.end())
    server.on('error', () => {}).on('data', data => {
      if (pair.closesAtReply) client.destroy()
      else if (state !== 'replies lost') client.write(data)
    })
    server.on('close', () => {
      pairs.delete(pair)
      client.destroy()
    })
  })
  const listen = () => once(listener.listen(port, '127.0.0.1'), 'listening')
  const breakAll = () => Promise.all([...pairs].map(({ client, server }) => {
    client.destroy()
    server.destroy()
    return new Promise(resolve => server.on('close', resolve))
  }))
  await listen()
  t.after(() => (listener.close(), breakAll()))

  async function set(next) {
    const before = state
    if (next === 'down') listener.close()
    if (next === 'closing') state = next
    if (next === 'down' || next === 'closing' || before.endsWith(' lost')) await breakAll()
    state = next
    if (before === 'stalled') for (const pair of pairs) deliver(pair)
    if (before === 'down') await listen()
  }
  return { address: `127.0.0.1:${port}`, url: `redis://127.0.0.1:${port}`, set }
}
