// Serves one limit from a worker for each framework: node workers.mjs URL PORT
import cluster from 'node:cluster'
import { once } from 'node:events'
import { Limiter } from 'cellserver'

const [url, port] = process.argv.slice(2)
if (cluster.isPrimary) {
  await Promise.all(['express', 'fastify', 'hono'].map(FRAMEWORK => once(cluster.fork({ FRAMEWORK }), 'listening')))
  console.log('ready')
} else {
  const { apps } = await import('./apps.mjs')
  const limit = { name: 'api', rule: '50/1d log', fail: 'closed' }
  const server = await apps[process.env.FRAMEWORK](new Limiter(url, { timeoutMs: 60_000 }), { '/': [[limit, { header: 'x-user' }]] })
  server.prependListener('request', (req, res) => res.setHeader('x-worker', process.env.FRAMEWORK)).listen(port, '127.0.0.1')
}
