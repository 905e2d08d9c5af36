// Lets compat_test/library/alike_test.go compare this package with the other libraries. It takes the
// compiled package, a URL and a timeout, of which 0 is the default. Each line of its input is a step
// of reservations.json, and gets a line in reply. The steps in a list `together` run at the same time.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const [compiled, url, timeoutMs] = process.argv.slice(2)
const { Limiter } = createRequire(import.meta.url)(compiled)
const dropped = {}
const reservations = {}
const limiter = new Limiter(url, {
  timeoutMs: Number(timeoutMs) || undefined,
  onChargeDropped: (name, tokens) => { dropped[name] = (dropped[name] ?? 0) + tokens },
})

async function decide({ key, check, wait, charge, reserve, as, tokens, id }) {
  if (check) return limiter.check(key, check)
  if (wait) return limiter.wait(key, wait)
  if (charge) return limiter.charge(key, charge, tokens, id && { id })
  reservations[as] = await limiter.reserve(key, reserve)
  return reservations[as].decision
}

async function answer(step) {
  if (step.together) return { together: await Promise.all(step.together.map(answer)) }
  if (step.settle) return reservations[step.settle].settle(step.cost).then(() => ({}))
  if (step.dropped) return { dropped }
  const { allowed, overLimit, error } = await decide(step)
  return { status: allowed ? 200 : overLimit ? 429 : 503, failed: Boolean(error) }
}

for await (const line of createInterface({ input: process.stdin })) console.log(JSON.stringify(await answer(JSON.parse(line))))
await limiter.close()
