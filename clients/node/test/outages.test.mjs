// The scenarios of clients/testdata/outages.json, which the Go and Python libraries run too.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Outbox, MAX_KEPT_CHARGES } from '../dist/outbox.js'
import { keepCharge } from '../dist/charges.js'
import { NoRoom, replyError, storeError, StoreError, Unanswered } from '../dist/error.js'
import { rejectsLogin } from '../dist/login.js'
import { Store } from '../dist/store.js'
import { countAllowed, folder, inTurn, newLimiter, root } from './harness.mjs'

const file = JSON.parse(readFileSync(join(root, 'clients/testdata/outages.json'), 'utf8'))

/** Stands in for the connections, so that a timeout takes no time. */
class FakeStore {
  state = { store: 'up' }
  /** The charges and resets that were answered without an error. */
  sent = []
  #unanswered = []
  #tickets = new Set()

  constructor(replies) {
    this.replies = replies
  }

  /** It tells login what a connection would. login.test.mjs has the real handshakes. */
  async send(request, login) {
    if (this.state.store === 'down') throw new StoreError('ECONNREFUSED', 'down')
    if (this.state.login_error) {
      const cause = { name: 'ReplyError', message: this.state.login_error, command: 'hello' }
      if (rejectsLogin(cause)) login.rejected(storeError('fake', cause))
      throw storeError('fake', cause)
    }
    if (this.state.store === 'stopped') {
      const late = new Promise((resolve, reject) => this.#unanswered.push({ request, resolve, reject }))
      late.catch(() => {}) // only a plain charge waits for it
      throw new Unanswered(new StoreError('TIMEOUT', 'stopped'), 'fake', late)
    }
    login.worked()
    return this.#answer(request).catch(cause => { throw replyError('fake', cause) })
  }

  change(state) {
    this.state = state
    if (state.store === 'stopped') return
    for (const { request, resolve, reject } of this.#unanswered.splice(0)) {
      if (state.store === 'up') resolve(this.#answer(request))
      else reject(new Error('lost'))
    }
  }

  async #answer({ command, args }) {
    const nobody = args.findIndex(arg => `${arg}`.endsWith(':cellserver-nobody'))
    if (nobody >= 0) return this.replies[this.state.nobody?.[args[nobody + 1]]] ?? Promise.reject({ name: 'ReplyError', message: 'NOPERM no' })
    const ofTriples = /^cl\.(mcheck|reserve|settle)$/.test(command)
    const [, words, ago] = /^(.*?)(?: ago (\d+))?$/.exec([command, ...args].join(' ').toLowerCase())
    const error = ofTriples && this.state.no_tickets ? `ERR unknown command '${command}'` : this.state.error
    if (error && new RegExp(this.state.error_for ?? '').test(words.toUpperCase())) throw { name: 'ReplyError', message: error }
    if (/^(del|cl\.reset) /.test(words) || /^cl\.(pdebit|charge) .* -?[1-9]\d*$/.test(words)) this.sent.push({ words, ago })
    if (command === 'cl.settle' && !this.#tickets.has(args[0])) {
      this.#tickets.add(args[0])
      this.sent.push({ words: [command, ...args.slice(3)].join(' ').toLowerCase(), ago: args[2] })
    }
    const reply = /^(del|cl\.reset)$/.test(command) ? 1 : this.replies[this.state.reply]
    if (!ofTriples) return reply
    if (reply.length === 4) return [...reply.slice(0, 3), reply[3].map(row => [...row, 0])]
    return [reply[0], 0, reply[3], [['', '', args.at(-2), 'local', 0, ...reply, 0, 0, 0]]]
  }
}

function assertWithinSlack(got, least, what) {
  assert.ok(got >= least && got <= least + file.slack_ms, `${what} is ${got}`)
}

function assertDecision(decision, step) {
  const outcome = decision.allowed ? 'allowed' : decision.blocked ? 'blocked' : decision.overLimit ? 'over' : 'failed'
  const got = { outcome, source: decision.source, remaining: decision.decisive?.remaining }
  for (const field in got) if (field in step) assert.equal(got[field], step[field], field)
  if (step.error_text) assert.match(decision.error.message, new RegExp(step.error_text))
  if (step.retry_after_ms < 0) assert.equal(decision.retryAfterMs, 0)
  if (step.retry_after_ms > 0) assertWithinSlack(decision.retryAfterMs, step.retry_after_ms - file.slack_ms, 'the wait')
}

function assertSent(sent, wanted) {
  assert.deepEqual(sent.map(({ words }) => words).sort(), wanted.map(({ command }) => command.toLowerCase()).sort())
  for (const { command, ago_ms } of wanted) {
    const [{ ago }] = sent.splice(sent.findIndex(({ words }) => words === command.toLowerCase()), 1)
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
  t.mock.method(Store.prototype, 'send', function (request) { return store.send(request, this.login) })
  const uses = ['keep', 'await'].map(name => t.mock.method(Outbox.prototype, name).mock)
  const onChargeDropped = (name, tokens) => { dropped[name] = (dropped[name] ?? 0) + tokens }
  const limiter = newLimiter(t, `unix://${folder()}/none`, { localShare, onChargeDropped })

  const actions = {
    async store(step) {
      store.change(step)
      await nextTurn()
      if (step.store === 'up') await uses.flatMap(use => use.calls)[0]?.this.flush() // as its timer would
    },
    async advance_ms(step) {
      await nextTurn()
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
    charge: (step, key, given) => inTurn(step.times ?? 1, async () => {
      await limiter.charge(key, given, step.tokens, step.options)
      now += step.every_ms ?? 0
    }),
    booked(step) {
      assert.equal(store.sent.splice(0).reduce((sum, { words }) => sum + Number(words.split(' ').at(-1)), 0), step.booked)
      actions.sent({ ...step, sent: [] })
    },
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

for (const { about, local_share, login_error, steps } of file.scenarios) {
  test(about, async t => {
    const play = player(t, local_share)
    if (login_error) await play({ store: 'up', login_error })
    for (const [i, step] of steps.entries()) {
      await play(step).catch(cause => { throw new Error(`step ${i}, ${JSON.stringify(step)}: ${cause.message}`, { cause }) })
    }
  })
}

const DAY_MS = 86_400_000
const limits = {
  ...file.limits, all: { name: 'all', rule: 'unlimited/day' }, acme: { policy: 'tokens', key: 'acme' },
}
const tokensUp = { store: 'up', reply: 'tokens, 800 left' }
const old = { store: 'up', reply: 'window, 80 left', no_tickets: true }

for (const [about, steps] of Object.entries({
  'a plain check without a reply leaves only the cost above its estimate certain': [
    old, { reserve: ['window'], cost: 0 }, { store: 'stopped' }, { reserve: ['window', 'all'], cost: 20 }, { settle: { quota: 35, all: 35 } }, old,
    {
      sent: [
        { command: 'CL.PDEBIT rl:{alice}:quota:w/10m WINDOW 100 600000 15' },
        { command: 'CL.PDEBIT rl:{alice}:all:w/day WINDOW 43200000000000 DAY 35' },
      ],
      dropped: { quota: 20 },
    },
  ],
  'an old charge to a policy of unknown limits is kept for a day, and then a refund is reported too': [
    { store: 'down' }, { charge: ['tokens'], tokens: 7, options: { agoMs: 90_000_000 } }, tokensUp,
    { sent: [{ command: 'CL.CHARGE alice tokens 7', ago_ms: 90_000_000 }] },
    { store: 'down' }, { charge: ['tokens'], tokens: -5, options: { agoMs: 90_000_000 } }, { advance_ms: DAY_MS }, tokensUp,
    { sent: [], dropped: { tokens: -5 } },
  ],
  'a reset forgets one caller\'s part of a kept settlement, or all of it': [
    tokensUp, { reserve: ['tokens', 'acme'], cost: 200 }, { store: 'down' }, { settle: 350 }, { reset: ['tokens'], fails: true }, tokensUp,
    { sent: [{ command: 'CL.SETTLE alice tokens 200 acme tokens 350', ago_ms: 0 }] },
    { reserve: ['tokens', 'acme'], cost: 200 }, { store: 'down' }, { settle: 350 }, { reset: ['acme', 'tokens'], fails: true }, tokensUp,
    { sent: [] },
  ],
  'a charge with an ID is kept once, counts locally once, and is sent again for a day': [
    tokensUp, { check: ['tokens'] }, { store: 'stopped' }, { charge: ['tokens'], tokens: 50, options: { id: 'a' } }, { store: 'down' },
    { charge: ['tokens'], tokens: 50, options: { id: 'a' } }, { check: ['tokens'], remaining: 749 }, { advance_ms: DAY_MS / 4 }, tokensUp,
    { sent: ['CL.SETTLE alice tokens 50', 'CL.CHARGE alice tokens 1'].map(command => ({ command, ago_ms: DAY_MS / 4 })) },
    { store: 'down' }, { charge: ['tokens'], tokens: 9, options: { id: 'b' } }, { charge: ['tokens'], tokens: 9, options: { id: 'b' } },
    { advance_ms: DAY_MS }, tokensUp, { sent: [], dropped: { tokens: 9 } },
  ],
})) {
  test(about, async t => {
    const play = player(t, 1, limits)
    for (const step of steps) await play(step)
  })
}

test('the parts of a key are bounded, and the latest keeps its age', async t => {
  let now = 0
  t.mock.method(Date, 'now', () => now)
  const outbox = new Outbox(100, assert.fail)
  const sent = []
  const send = async (tokens, agoMs) => tokens && sent.push([tokens, agoMs])
  for (let i = 0; i < 500; i++) {
    now += 60_000
    keepCharge(outbox, { name: 'n', account: 'a', group: '', tokens: 2, most: 1e9, at: now, agesApart: true, left: tokens => tokens, send })
  }
  await outbox.flush()
  assert.deepEqual([sent.length, sent.reduce((sum, [tokens]) => sum + tokens, 0), sent.at(-1)], [16, 1000, [2, 0]])
})

test('the outbox is bounded, and a key in it can still grow', async t => {
  const dropped = []
  const outbox = new Outbox(100, (name, tokens, cause) => dropped.push(`${name} ${tokens} ${cause.code}`))
  t.after(() => outbox.close())
  let total = 0
  const keep = account => keepCharge(outbox, {
    name: account, account, group: '', tokens: 1, most: 9, at: 0, left: tokens => tokens, send: async tokens => { total += tokens },
  })
  for (let i = 0; i < MAX_KEPT_CHARGES; i++) keep(`${i}`)
  keep('one more')
  keep('0')
  await Promise.all([outbox.flush(), outbox.flush()])
  assert.deepEqual([dropped, total, outbox.isEmpty], [['one more 1 FULL'], MAX_KEPT_CHARGES + 1, true])
})

test('refused charges have a bound of their own, delay no other, and are tried a few at a time', async t => {
  const dropped = []
  const outbox = new Outbox(100, (name, tokens, cause) => dropped.push(`${name} ${cause.code}`))
  t.after(() => outbox.close())
  let [isFull, tries, total] = [true, 0, 0]
  const keep = account => keepCharge(outbox, {
    name: account, account, group: '', tokens: 1, most: 9, at: 0, left: tokens => tokens,
    async send(tokens) {
      tries += tokens
      if (tokens && isFull && account !== 'known') throw new NoRoom('OOM', 'full')
      total += tokens
    },
  })
  for (let i = 0; i < MAX_KEPT_CHARGES; i++) keep(`${i}`)
  await outbox.flush()
  tries = 0
  keep('one more')
  keep('known')
  await outbox.flush()
  assert.deepEqual([dropped, total, tries], [['one more FULL'], 1, 2 + 16])
  isFull = false
  await outbox.flush()
  assert.deepEqual([total, outbox.isEmpty], [MAX_KEPT_CHARGES + 1, true])
})
