// A process of callers for bench/compare: callers.mjs PORT KEYS CALLERS CHECKOUT
//
// For each length of time on its input, in nanoseconds, it calls for that long and prints the number of calls.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const [port, keys, callers] = process.argv.slice(2, 5).map(Number)
const { Limiter } = createRequire(join(process.argv[5], 'clients/node/package.json'))('cellserver')
const limiter = new Limiter(`redis://127.0.0.1:${port}`, { timeoutMs: 10_000 })
const limit = { name: 'api', rule: '1000000/day' }

for await (const line of createInterface({ input: process.stdin })) {
  const end = performance.now() + Number(line) / 1e6
  let calls = 0
  await Promise.all(Array.from({ length: callers }, async () => {
    while (performance.now() < end) {
      const decision = await limiter.check(`user${calls++ % keys}`, limit)
      if (decision.error || !decision.allowed) throw decision.error ?? new Error('refused')
    }
  }))
  console.log(calls)
}
