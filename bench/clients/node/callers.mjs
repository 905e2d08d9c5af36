// A process of callers for bench/compare.
import { createInterface } from 'node:readline'
import { job, newLimiter, newRedis, theirs } from './job.mjs'

function requireAllowed(decision) {
  if (decision.error || !decision.allowed) throw decision.error ?? new Error('the store did not allow a call')
}

function checks(limit) {
  const limiter = newLimiter()
  return async key => requireAllowed(await limiter.check(key, limit))
}

const decide = {
  rule: () => checks({ name: 'api', rule: '1000/1m' }),
  closed: () => checks({ name: 'api', rule: '1000/1m', fail: 'closed' }),
  policy: () => checks('api'),
  reserve() {
    const limiter = newLimiter(), limit = { policy: 'api', cost: 2 }
    return async key => {
      const reservation = await limiter.reserve(key, limit)
      requireAllowed(reservation.decision)
      await reservation.settle(1)
    }
  },
  peer() {
    const limiter = new (theirs('rate-limiter-flexible').RateLimiterRedis)({ storeClient: newRedis(), points: 1000, duration: 60 })
    return async key => { await limiter.consume(key) }
  },
}[job.Call]()

for await (const line of createInterface({ input: process.stdin })) {
  const end = performance.now() + Number(line) / 1e6
  let calls = 0
  await Promise.all(Array.from({ length: job.Callers }, async () => {
    do {
      await decide(`user${Math.floor(Math.random() * job.Keys)}`)
      calls++
    } while (performance.now() < end)
  }))
  console.log(String(calls))
}
