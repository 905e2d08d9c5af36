// Streams responses against a budget, for budget.test.mjs: node streamer.mjs URL PORT LIMIT [TIMEOUT_MS]
import http from 'node:http'
import { Limiter } from 'cellserver'

const [url, port, limit, timeoutMs] = process.argv.slice(2)
let dropped = 0
const limiter = new Limiter(url, { timeoutMs: timeoutMs && Number(timeoutMs), onChargeDropped: (name, tokens) => { dropped += tokens } })

// The request's body gives the tokens of each part, a byte each, so the test decides when a stream ends.
http.createServer(async (req, res) => {
  if (req.url === '/close') return res.end(await limiter.close().then(() => `${dropped}`))
  const reservation = await limiter.reserve('acme', JSON.parse(limit), { cost: 200 })
  if (!reservation.decision.allowed) return res.writeHead(429).end()
  try {
    reservation.add(0)
    res.flushHeaders()
    for await (const part of req) {
      for (const tokens of part) reservation.add(tokens)
      res.write(part)
    }
  } catch {
    // The client has hung up.
  } finally {
    await reservation.settle()
    res.end()
  }
}).listen(port, '127.0.0.1')
