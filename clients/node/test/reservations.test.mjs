// The scenarios of clients/testdata/reservations.json, which the Go and Python libraries run too.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { connected, eventually, folder, newLimiter, PATIENT, policyFile, root, startServer, until, usedOf } from './harness.mjs'
import { startNetwork } from './proxy.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/reservations.json'), 'utf8'))
const isFault = step => 'network' in step || 'restart' in step

function assertDecision(decision, { outcome = 'allowed', source = decision.source }) {
  const got = decision.allowed ? 'allowed' : decision.blocked ? 'blocked' : decision.overLimit ? 'over' : 'failed'
  assert.deepEqual([got, decision.source], [outcome, source], decision.error)
}

async function play(t, { acl, cluster, no_url, timeout_ms = file.timeout_ms }, steps) {
  const args = [...policyFile(file.policy_file), '--dir', folder(), '--appendonly', 'yes', '--appendfsync', 'always']
  let server = no_url ? undefined : await startServer(t, cluster ? [...args, '--cluster-enabled', 'yes'] : args)
  if (cluster) {
    await server.cli('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)
    await until(async () => (await server.cli('CLUSTER', 'INFO')).includes('cluster_state:ok'))
  }
  if (acl) await server.cli('ACL', 'SETUSER', 'app', 'on', '>secret', ...acl.split(' '))
  const network = server && !cluster ? await startNetwork(t, server.port) : undefined
  const url = server && `redis://${acl ? 'app:secret@' : ''}${(network ?? server).address}`
  let dropped = {}
  const limiter = newLimiter(t, url, {
    timeoutMs: steps.some(isFault) ? timeout_ms : PATIENT, // without faults, a timeout could only be a busy machine's
    onChargeDropped: (name, tokens) => { dropped[name] = (dropped[name] ?? 0) + tokens },
  })
  if (url) await connected(limiter)
  const reservations = {}
  const report = (step, call) => (step.fails ? assert.rejects(call, /^TypeError: cellserver: /) : call())

  const actions = {
    check: async (step, key) => assertDecision(await limiter.check(key, step.check), step),
    async reserve(step, key) {
      reservations[step.as] = await limiter.reserve(key, step.reserve)
      assertDecision(reservations[step.as].decision, step)
    },
    add: step => report(step, async () => reservations[step.add].add(step.cost)),
    settle: step => report(step, () => reservations[step.settle].settle(step.cost)),
    charge: async (step, key) => assertDecision(await limiter.charge(key, step.charge, step.tokens, step.id && { id: step.id }), step),
    async wait(step, key) {
      assertDecision(await limiter.wait(key, step.wait, { timeoutMs: step.timeout_ms }).catch(error => error.decision), step)
    },
    async remove(step) {
      writeFileSync(args[1], readFileSync(args[1], 'utf8').replace(new RegExp(`^${step.remove} .*`, 'm'), ''))
      await server.cli('-e', 'CL.POLICY', 'LOAD')
    },
    lost: step => until(() => reservations[step.lost].lost.aborted),
    logged: step => assert.equal(limiter.lines.filter(line => line.includes(step.logged)).length, 1),
    close: () => limiter.close(),
    async network(step) {
      await network.set(step.network)
      if (step.network === 'up') await connected(limiter)
      // Until the Limiter has seen its connection end, it would write to it.
      if (step.network === 'down') await until(async () => (await limiter.check('probe', { name: 'probe', rule: '1/1s' })).error)
    },
    async restart() {
      await server.kill()
      server = await startServer(t, args, server.port)
      await connected(limiter)
    },
    redis: async step => assert.doesNotMatch(await server.cli('-e', ...step.redis), /^ERR/),
    used: step => eventually(async () => {
      for (const [name, want] of Object.entries(step.used)) assert.equal(await usedOf(server, ...name.split(/ (.*)/)), want, name)
    }),
    async dropped(step) {
      await eventually(() => assert.deepEqual(dropped, step.dropped))
      dropped = {}
    },
  }
  for (const [i, step] of steps.entries()) {
    try {
      await actions[Object.keys(actions).find(name => name in step)](step, step.key ?? 'alice')
    } catch (cause) {
      throw new Error(`step ${i}, ${JSON.stringify(step)}: ${cause.cause?.message ?? cause.message}`, { cause })
    }
  }
  await limiter.close()
  assert.deepEqual(dropped, {})
}

describe('shared scenarios', { concurrency: 4 }, () => {
  for (const scenario of file.scenarios) {
    test(scenario.about, t => play(t, scenario, scenario.steps))
    if (!scenario.also_without_faults) continue
    test(`${scenario.about}: without them`, t => play(t, scenario, scenario.steps.filter(step => !isFault(step))))
  }
})
