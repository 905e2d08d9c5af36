// The scenarios of clients/testdata/outages.json, which the Go and Python libraries run too.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Backlog, MAX_KEPT_CHARGES } from '../dist/backlog.js'
import { replyError, StoreError, Unanswered } from '../dist/error.js'
import { Store } from '../dist/store.js'
import { countAllowed, folder, inTurn, newLimiter, root } from './harness.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/outages.json'), 'utf8'))

/** Stands in for the connections, so that a timeout takes no time. */
class FakeStore {
  state = { store: 'up' }
  /** The charges and resets that were answered without an error. */
  sent = []
  #unanswered = []

  constructor(replies) {
    this.replies = replies
  }

  async send(request) {
    if (this.state.store === 'down') throw new StoreError('ECONNREFUSED', 'down')
    if (this.state.store === 'stopped') {
      const late = new Promise(resolve => this.#unanswered.push({ request, resolve }))
      throw new Unanswered(new StoreError('TIMEOUT', 'stopped'), late)
    }
    const { reply, error } = this.#answer(request)
    if (error) throw error
    return reply
  }

  change(state) {
    this.state = state
    if (state.store === 'stopped') return
    for (const { request, resolve } of this.#unanswered.splice(0)) resolve(state.store === 'up' ? this.#answer(request) : undefined)
  }

  #answer({ command, args }) {
    if (this.state.error) return { error: replyError('fake', { name: 'ReplyError', message: this.state.error }) }
    const [, words, ago] = /^(.*?)(?: ago (\d+))?$/.exec([command, ...args].join(' ').toLowerCase())
    if (/^(del|cl\.reset) /.test(words) || /^cl\.(pdebit|charge) .* -?[1-9]\d*$/.test(words)) this.sent.push({ words, ago })
    return { reply: /^(del|cl\.reset)$/.test(command) ? 1 : this.replies[this.state.reply] }
  }
}

function assertWithinSlack(got, least, what) {
  assert.ok(got >= least && got <= least + file.slack_ms, `${what} is ${got}`)
}

function assertDecision(decision, step) {
  const outcome = decision.allowed ? 'allowed' : decision.blocked ? 'blocked' : decision.overLimit ? 'over' : 'failed'
  const got = { outcome, source: decision.source, remaining: decision.decisive?.remaining }
  for (const field in got) if (field in step) assert.equal(got[field], step[field], field)
  if (step.retry_after_ms < 0) assert.equal(decision.retryAfterMs, 0)
  if (step.retry_after_ms > 0) assertWithinSlack(decision.retryAfterMs, step.retry_after_ms - file.slack_ms, 'the wait')
}

function assertSent(sent, wanted) {
  assert.deepEqual(sent.map(({ words }) => words).sort(), wanted.map(({ command }) => command.toLowerCase()).sort())
  for (const { command, ago_ms } of wanted) {
    const { ago } = sent.find(({ words }) => words === command.toLowerCase())
    if (ago_ms === undefined) assert.equal(ago, undefined)
    else assertWithinSlack(Number(ago ?? 0), ago_ms, 'AGO')
  }
}

/** Returns a function that runs a step on a new Limiter. */
function player(t, localShare, limits = file.limits, replies = file.replies) {
  let now = file.now_ms
  let dropped = {}
  let reservation
  const store = new FakeStore(replies)
  t.mock.method(Date, 'now', () => now)
  t.mock.method(Store.prototype, 'send', request => store.send(request))
  const uses = ['send', 'keep', 'awaitReply'].map(name => t.mock.method(Backlog.prototype, name).mock)
  const onChargeDropped = (name, tokens) => { dropped[name] = (dropped[name] ?? 0) + tokens }
  const limiter = newLimiter(t, `unix://${folder()}/none`, { localShare, onChargeDropped })

  const actions = {
    async store(step) {
      store.change(step)
      await nextTurn()
      if (step.store === 'up') await uses.flatMap(use => use.calls)[0]?.this.flush() // as its timer would
    },
    advance_ms(step) {
      now += step.advance_ms
    },
    async check(step, key, given) {
      const decisions = await inTurn(step.times ?? 1, () => limiter.check(key, given))
      if ('allowed' in step) assert.equal(countAllowed(decisions), step.allowed)
      assertDecision(decisions.at(-1), step)
    },
    async reserve(step, key, given) {
      reservation = await limiter.reserve(key, given)
      assertDecision(reservation.decision, step)
    },
    settle: step => reservation.settle(step.settle ?? undefined),
    charge: (step, key, given) => limiter.charge(key, given, step.tokens),
    async reset(step, key, given) {
      assert.equal(await limiter.reset(key, given), !step.fails)
    },
    sent(step) {
      assertSent(store.sent.splice(0), step.sent)
      assert.deepEqual(dropped, step.dropped ?? {})
      dropped = {}
    },
  }
  return async step => {
    const action = Object.keys(actions).find(name => name in step)
    const names = step.check ?? step.reserve ?? step.charge ?? step.reset ?? []
    await actions[action](step, step.key ?? 'alice', names.map(name => ({ ...limits[name], cost: step.cost })))
  }
}

for (const { about, local_share, steps } of file.scenarios) {
  test(about, async t => {
    const play = player(t, local_share)
    for (const [i, step] of steps.entries()) {
      await play(step).catch(cause => { throw new Error(`step ${i}, ${JSON.stringify(step)}: ${cause.message}`, { cause }) })
    }
  })
}

test('a late reply says nothing of an unlimited rule', async t => {
  const play = player(t, 1, { ...file.limits, all: { name: 'all', rule: 'unlimited/day' } })
  for (const step of [
    { store: 'stopped' },
    { reserve: ['window', 'all'], cost: 20 },
    { settle: null },
    { store: 'up', reply: 'window, 80 left' },
    { sent: [{ command: 'CL.PDEBIT rl:{alice}:all:w/day WINDOW 43200000000000 DAY 20' }] },
  ]) await play(step)
})

test('a refund in the last second of a window asks whether it has ended, since the reply was rounded', async t => {
  const limits = { first: { name: 'a', rule: '100/10m window' }, second: { name: 'b', rule: '100/1h window' } }
  const replies = { both: [0, 0, -1, [[0, 100, 80, -1, 600], [0, 100, 80, -1, 3600]]], same: [0, 100, 80, -1, 300], next: [0, 100, 99, -1, 599_900] }
  const play = player(t, 1, limits, replies)
  const second = { command: 'CL.PDEBIT rl:{alice}:b:w/1h WINDOW 100 3600000 -8' }
  for (const [reply, sent] of [['same', [{ command: 'CL.PDEBIT rl:{alice}:a:w/10m WINDOW 100 600000 -8' }, second]], ['next', [second]]]) {
    for (const step of [
      { store: 'up', reply: 'both' }, { reserve: ['first', 'second'], cost: 20 }, { advance_ms: 599_500 },
      { store: 'up', reply }, { settle: 12 }, { sent },
    ]) await play(step)
  }
})

test('the backlog is bounded, and a key in it can still grow', async t => {
  const dropped = []
  const backlog = new Backlog(100, (name, tokens, cause) => dropped.push(`${name} ${tokens} ${cause.code}`))
  t.after(() => backlog.close())
  let total = 0
  const keep = account => backlog.keep({
    name: account, account, group: '', tokens: 1, most: 9, at: 0, left: tokens => tokens, send: async tokens => { total += tokens },
  })
  for (let i = 0; i < MAX_KEPT_CHARGES; i++) keep(`${i}`)
  keep('one more')
  keep('0')
  await Promise.all([backlog.flush(), backlog.flush()])
  assert.deepEqual([dropped, total, backlog.isEmpty], [['one more 1 FULL'], MAX_KEPT_CHARGES + 1, true])
})
