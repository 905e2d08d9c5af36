// Checks or reserves with cellserver's own package, for each line of standard input: see ../README.md. The first argument is the
// compiled package.
'use strict'

const { createInterface } = require('node:readline')
const { Limiter } = require(process.argv[2])

async function check (limiter, key) {
  const decision = await limiter.check(key, 'tokens')
  return [decision.allowed && !decision.error ? 1 : 0, decision]
}

async function reserve (limiter, key) {
  const reservation = await limiter.reserve(key, 'tokens', { cost: 20 })
  if (!reservation.decision.allowed) return [0, reservation.decision]
  await reservation.settle(7)
  return [7, reservation.decision]
}

async function main (way, login) {
  let dropped = 0
  const onChargeDropped = (_, tokens) => { dropped += Math.max(tokens, 0) }
  const [call, options] = { check: [check, { timeoutMs: 60_000 }], default: [check, {}], reserve: [reserve, { onChargeDropped }] }[way]
  const address = `${process.env.CELLSERVER_HOST}:${process.env.CELLSERVER_PORT}`
  const limiter = new Limiter(`redis://${login ? `${login}@` : ''}${address}`, options)
  for await (const key of createInterface({ input: process.stdin })) {
    const [tokens, decision] = await call(limiter, key)
    console.log(`${tokens - dropped} ${decision.error ?? ''}`)
    dropped = 0
  }
  await limiter.close()
}

main(...process.argv.slice(3))
