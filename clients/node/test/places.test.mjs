// Reservations that wait: the scenarios of clients/testdata/places.json, and what only Node has.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { StoreError } from 'cellserver'
import { connected, eventually, newLimiter, PATIENT, policies, root, run, startServer, times, until, usedOf } from './harness.mjs'
import { startNetwork } from './proxy.mjs'
import { abortAfter, FakeStore, inFakeTime, sleep } from './simulation.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/places.json'), 'utf8'))
const simulate = (about, main) => test(about, t => inFakeTime(t, file.now_ms, now => main(t, now)))
const forever = { waitMs: Infinity }

for (const { about, places, calls } of file.scenarios) {
  simulate(about, async (t, now) => {
    const observed = []
    const limiter = newLimiter(t, undefined, { onDecision: decision => observed.push(decision) })
    const play = async ({ at_ms, key = 'alice', limits = [], cost, plain, timeout_ms = 3_600_000, cancel_ms, hold_ms = 0 }) => {
      await sleep(at_ms)
      const all = [{ policy: 'jobs', fallback: `${places} concurrent` }, ...limits.map(rule => ({ name: rule, rule, cost }))]
      const options = plain ? {} : { waitMs: timeout_ms, signal: abortAfter(cancel_ms && cancel_ms - at_ms) }
      const reservation = await limiter.reserve(key, all, options).catch(error => assert.equal(error, 'cancelled'))
      const end = [now(), reservation?.decision.overLimit ?? true]
      assert.equal(reservation?.decision.error, undefined)
      await sleep(hold_ms)
      await reservation?.settle()
      return end
    }
    assert.deepEqual(await Promise.all(calls.map(play)), calls.map(({ ends_ms, refused = false }) => [ends_ms, refused]))
    assert.equal(observed.length, calls.filter(call => !call.cancel_ms).length)
  })
}

for (const { about, places, processes, workers, job_ms, for_ms, min_busy, max_commands, ...optional } of file.workloads) {
  const { apart_ms = 10, timeout_ms = Infinity, max_wait_ms = Infinity } = optional
  simulate(`workload: ${about}`, async (t, now) => {
    const store = new FakeStore(t, { places })
    const limiters = Array.from({ length: processes }, () => store.limiter())
    let busyMs = 0
    const jobs = await times(processes * workers, async worker => {
      const process = Math.floor(worker / workers)
      const signal = abortAfter(for_ms)
      await sleep(apart_ms * process)
      for (let n = 0; ; n++) {
        const start = now()
        const reservation = await limiters[process].reserve('acme', 'jobs', { waitMs: timeout_ms, signal }).catch(() => undefined)
        if (!reservation) return n
        assert.ok(reservation.decision.allowed && now() - start <= max_wait_ms, `a call has waited for ${now() - start} ms`)
        const tookMs = Math.min(job_ms[(n + worker) % job_ms.length], for_ms - now())
        busyMs += tookMs
        await sleep(tookMs)
        await reservation.settle()
      }
    })
    const total = jobs.reduce((sum, n) => sum + n)
    const busy = busyMs / for_ms / places
    assert.ok(busy >= min_busy && busy <= 1, `the places are busy for ${busy} of the time`)
    assert.ok(Math.min(...jobs) >= total / jobs.length / 2, `the workers have run ${jobs} jobs`)
    assert.ok(store.requests.length / total <= max_commands, `${store.requests.length} commands for ${total} jobs`)
  })
}

simulate('a place that is freed while a refusal is on its way is taken at once', async (t, now) => {
  const store = new FakeStore(t, { places: 1, roundTripMs: 10 })
  const limiter = store.limiter()
  const plain = await limiter.reserve('a', 'jobs')
  const waiting = limiter.reserve('a', 'jobs', forever)
  while (store.requests.length < 3) await sleep(1)
  const freedAt = now()
  await plain.settle()
  const { settle } = await waiting
  assert.ok(now() - freedAt <= 20)
  await settle()
})

simulate('a line goes on in an outage, and ends when the Limiter is closed', async (t, now) => {
  const store = new FakeStore(t, { places: 1 })
  const limiter = store.limiter()
  const [first, second, third] = [1, 2, 3].map(() => limiter.reserve('a', 'jobs', forever))
  await sleep(100)
  store.error = new StoreError('ECONNREFUSED', 'down')
  await sleep(900)
  await (await first).settle()
  const { allowed, source } = (await second).decision
  assert.deepEqual([allowed, source, now()], [true, 'local', 1000])
  store.error = undefined
  const closing = limiter.close()
  const { decision } = await third
  assert.deepEqual([decision.allowed, decision.error.code], [false, 'CLOSED'])
  await closing
})

test('with a server', async t => {
  const server = await startServer(t, policies)
  const network = await startNetwork(t, server.port)
  const limiter = newLimiter(t, network.url)
  await connected(limiter)

  await t.test('a call is refused at its deadline, or gets the place of another process', async t => {
    const other = newLimiter(t, server.url)
    const held = await times(5, () => other.reserve('full', 'streams'))
    const { signal } = new AbortController()
    const waiting = limiter.reserve('full', 'streams', { ...forever, signal })
    for (const waitMs of [0, 20]) {
      const { overLimit, retryAfterMs, source, error, decisive } = (await limiter.reserve('full', 'streams', { waitMs })).decision
      assert.deepEqual([overLimit, retryAfterMs, source, error, decisive.name], [true, 1000, 'store', undefined, 'streams/open'])
    }
    await held[0].settle()
    const { decision, settle } = await waiting
    await settle()
    assert.deepEqual([decision.allowed, getEventListeners(signal, 'abort')], [true, []])
  })

  await t.test('a call that is cancelled during its command ends at once, and holds nothing', async () => {
    for (const fault of ['stalled', 'replies lost']) {
      const calls = async name => Number(new RegExp(`cl.${name}:calls=(\\d+)`, 'i').exec(await server.cli('INFO', 'commandstats'))?.[1] ?? 0)
      const [reserves, settles] = [await calls('reserve'), await calls('settle')]
      await network.set(fault)
      const controller = new AbortController()
      const call = limiter.reserve('gone', ['streams', 'tokens'], { ...forever, signal: controller.signal })
      await until(async () => (await usedOf(server, 'gone', 'streams')) || fault === 'stalled')
      controller.abort(new Error('enough'))
      await assert.rejects(call, /enough/)
      await network.set('up')
      await eventually(async () => assert.deepEqual([await calls('reserve'), await calls('settle')], [reserves + 1, settles + 1]))
      assert.deepEqual([await usedOf(server, 'gone', 'streams'), await usedOf(server, 'gone', 'tokens')], [0, 0])
    }
  })

  await t.test('faulty options are errors, and wait points to waitMs', async t => {
    const signal = AbortSignal.abort()
    for (const options of [{ waitMs: -1 }, { waitMs: NaN }, { waitMs: '5' }, { timeoutMs: 5 }, { signal }, { waitMs: 5, signal: null }]) {
      await assert.rejects(limiter.reserve('a', 'streams', options), /^TypeError: cellserver: /)
    }
    await assert.rejects(limiter.reserve('a', 'streams', { waitMs: 5, signal }), { name: 'AbortError' })
    for (const each of [limiter, newLimiter(t, undefined)]) {
      await assert.rejects(each.wait('a', { policy: 'streams', fallback: '1 concurrent' }), /needs reserve.*waitMs/)
    }
  })
})

test('a line keeps the process alive only while a call waits', async () => {
  const script = `const limiter = new (require('cellserver').Limiter)()
    const job = () => limiter.reserve('a', { policy: 'jobs', fallback: '1 concurrent' }, { waitMs: Infinity })
    job().then(({ settle }) => setTimeout(settle, 20).unref()).then(job).then(({ settle }) => settle())
      .then(() => setImmediate(() => console.log(process.getActiveResourcesInfo().includes('Timeout'))))`
  assert.equal((await run(process.execPath, ['-e', script], { cwd: `${root}/clients/node`, timeout: PATIENT })).stdout, 'false\n')
})
