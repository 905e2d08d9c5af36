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

async function main() {
  const limiter = new Limiter(process.argv[3], { timeoutMs: 60_000 })
  for await (const line of createInterface({ input: process.stdin })) {
    const [verb, id, digits, ...words] = line.split(' '), cost = Number(digits), name = words.join(' ')
    const limit = verb === 'check' ? { policy: name, cost } : { name: 'own', rule: name, cost }
    console.log(describe(await (verb === 'charge' ? limiter.charge(id, name, cost) : limiter.check(id, limit))))
  }
  await limiter.close()
}

main()
