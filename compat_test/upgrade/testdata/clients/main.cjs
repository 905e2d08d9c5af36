// Lets clients_test.go make calls with a release's Node package, whose folder is the first argument.
const { createInterface } = require('node:readline')
const { Limiter, responseHeaders } = require(process.argv[2])

/** @param {import('cellserver').Decision} decision */
function describe(decision) {
  responseHeaders(decision) // must not throw
  let text = decision.allowed ? 'allowed' : decision.blocked ? 'blocked' : decision.overLimit ? 'over' : 'failed'
  if (decision.retryAfterMs > 0) text += ' for a while'
  if (decision.error) return `${text} without the server`
  const limits = decision.blocked ? [] : decision.limits
  return text + limits.map(status => `, ${status.name} has ${status.remaining}`).join('')
}

/** @type {import('cellserver').Reservation} */
let reservation

/** @param {import('cellserver').Limiter} limiter @param {string} line */
async function answer(limiter, line) {
  const [verb, id, digits, ...words] = line.split(' '), cost = Number(digits), name = words.join(' ')
  const limit = verb.endsWith('rule') ? { name: 'own', rule: name } : { policy: name }
  switch (verb) {
    case 'charge':
      return describe(await limiter.charge(id, name, cost))
    case 'charge-late':
      return describe(await limiter.charge(id, name, cost, { agoMs: 48 * 3_600_000 }))
    case 'reserve':
    case 'reserve-rule':
      reservation = await limiter.reserve(id, limit, { cost })
      return describe(reservation.decision)
    case 'charge-once':
      return describe(await limiter.charge(id, name, cost, { id: 'invoice' }))
    case 'hold': {
      const held = await limiter.reserve(id, ['streams', { policy: name, key: 'org', cost }])
      if (held.decision.allowed) reservation = held
      return describe(held.decision)
    }
    case 'release':
    case 'settle':
      await reservation.settle(cost)
      return 'settled'
    case 'reset':
      return await limiter.reset(id, limit) ? 'reset' : 'not reset'
    default:
      return describe(await limiter.check(id, { ...limit, cost }))
  }
}

async function main() {
  const limiter = new Limiter(process.argv[3], { timeoutMs: 60_000 })
  for await (const line of createInterface({ input: process.stdin })) console.log(await answer(limiter, line))
  await limiter.close()
}

main()
