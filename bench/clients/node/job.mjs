// The arguments of a program for bench/compare: a job, which its callers.go describes, and a checkout.
import { createRequire } from 'node:module'
import { join } from 'node:path'

export const job = JSON.parse(process.argv[2])

/** Loads a module of the checkout's package, or through NODE_PATH one of a peer. */
export const ours = createRequire(join(process.argv[3], 'clients/node/package.json'))
export const theirs = createRequire(import.meta.url)

/** The timeout is long, so that a pause of the machine does not end the run. */
export function newLimiter() {
  return new (ours('cellserver').Limiter)(job.URL, { timeoutMs: 1000 })
}

export function newRedis() {
  const { Cluster, Redis } = theirs('ioredis')
  return job.Cluster ? new Cluster([job.URL]) : new Redis(job.URL)
}
