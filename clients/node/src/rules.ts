// Calls whose rules the caller sends.
import type { Charge } from './backlog.js'
import type { Command } from './connection.js'
import { decide, type Decision, type Status } from './decision.js'
import type { StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { storedKey } from './key.js'
import type { LimitItem } from './limits.js'
import { type Counter, overZero } from './local.js'
import type { Parts } from './parts.js'
import type { Estimate } from './reservation.js'
import { MAX_LOG_COUNT, MAX_PERIOD_MS, type Rule } from './rule.js'
import type { Store } from './store.js'
import { Table } from './table.js'
import { windowAt } from './tally.js'

type MultiReply = [limited: number, decisive: number, retryAfterMs: number, limits: Figures[]]
type RuleCounter = Counter & LimitItem

/** The time that a refund is allowed for reaching the store before its window ends. */
const REFUND_MARGIN_MS = 5
// These bound the windows whose latest call is remembered, since a limit may come from a request.
const MAX_NAMES = 1000
const MAX_PERIODS = 8

export class Rules {
  readonly #parts: Parts
  readonly #prefix: string
  /** By name, and then by period. */
  readonly #latestWindows = new Table<Table<RuleCounter>>(MAX_NAMES, () => 0)

  constructor(parts: Parts, prefix: string) {
    this.#parts = parts
    this.#prefix = prefix
  }

  /** A rule of 0 refuses without the store, and an unlimited one is charged once the call is allowed. */
  check(id: string, items: LimitItem[], timeoutMs: number): Promise<Decision> {
    const usual = items.every(({ rule }) => rule.count > 0 && !rule.unlimited)
    return usual ? this.#throttle(id, items, timeoutMs) : this.#checkUnusual(id, items, timeoutMs)
  }

  /** Charges the limits one by one, in one round trip. */
  async charge(id: string, items: LimitItem[], tokens: number, timeoutMs: number): Promise<Decision> {
    const results = await Promise.all(items.filter(isCounted).map(async item => (item.rule.count === 0
      ? { statuses: [overZero(item)], error: undefined }
      : this.#debit(this.#counter(id, item, tokens), timeoutMs))))
    return decide(id, results.flatMap(result => result.statuses), results.find(result => result.error)?.error)
  }

  /** Returns how to correct a call. */
  estimates(id: string, items: LimitItem[], decision: Decision, askedAt: number, timeoutMs: number): Estimate[] {
    const { store, local, log } = this.#parts
    const limited = items.filter(({ rule }) => !rule.unlimited)
    const answeredAt = Date.now()
    return items.filter(isCounted).map(item => {
      const { rule } = item
      // More would refuse no more calls, and would push out other calls' tokens.
      const most = rule.algorithm === 'log' ? MAX_LOG_COUNT - item.cost : Infinity
      const counter = (tokens: number) => this.#counter(id, item, Math.min(tokens, Math.max(most, 0)))
      const status = decision.source === 'store' ? decision.limits[limited.indexOf(item)] : undefined
      // The store has rounded the time up, to seconds if the call has several limits.
      const roundingMs = limited.length > 1 ? 1000 : 1
      const end = status && hasWindows(rule) ? askedAt + windowLeft(rule, status.resetAfterMs) - roundingMs : refundEnd(rule, askedAt)
      const latestEnd = status && hasWindows(rule) ? end + roundingMs + answeredAt - askedAt : end
      return {
        name: item.name,
        tokens: item.cost,
        inCheck: !rule.unlimited,
        correct: async tokens => {
          const unsure = tokens < 0 && Date.now() + REFUND_MARGIN_MS >= end && Date.now() < latestEnd
          const refundBy = unsure ? await this.#windowEnd(counter(0), end, timeoutMs) : end
          if (tokens < 0 && Date.now() + REFUND_MARGIN_MS >= refundBy) return
          const { error } = await this.#debit(counter(tokens), timeoutMs, tokens < 0 ? refundBy : undefined)
          if (error) log.failed(error, 'charges have not reached the store')
        },
        correctLocally: tokens => {
          const now = Date.now()
          const agoMs = tokens < 0 && rule.algorithm === 'log' ? now - askedAt : 0
          if (tokens > 0 || now < end) local.decide([counter(tokens)], true, now, Math.max(0, agoMs))
        },
        owed: (tokens, at) => store && (tokens < 0
          ? chargeTo(store, counter(tokens), rule.algorithm === 'bucket' ? at : askedAt, end)
          : chargeTo(store, this.#counter(id, item, tokens), at)),
      }
    })
  }

  /** Forgets what this process knows of the limits, and returns the commands for the store. */
  reset(id: string, items: LimitItem[]): Command[] {
    const keys = items.map(item => this.#counter(id, item, 0).key)
    for (const key of keys) {
      this.#parts.local.forget(key)
      this.#parts.backlog.forget(key)
    }
    return keys.map(key => ({ command: 'del', args: [key] }))
  }

  async #checkUnusual(id: string, items: LimitItem[], timeoutMs: number): Promise<Decision> {
    const zeros = items.filter(({ rule }) => rule.count === 0)
    if (zeros.length > 0) return decide(id, zeros.map(overZero))
    const limited = items.filter(({ rule }) => !rule.unlimited)
    const decision = limited.length > 0 ? await this.#throttle(id, limited, timeoutMs) : decide(id, [])
    if (!decision.allowed) return decision
    const unlimited = items.filter(({ rule, cost }) => rule.unlimited && cost > 0)
    if (decision.error) {
      this.#parts.local.decide(unlimited.map(item => this.#counter(id, item, item.cost)), true, Date.now())
      return decision
    }
    const charges = await Promise.all(unlimited.map(item => this.charge(id, [item], item.cost, timeoutMs)))
    return { ...decision, error: charges.find(charge => charge.error)?.error }
  }

  /** The keys have the identity as their hash tag, so one command decides in a cluster too. */
  async #throttle(id: string, items: LimitItem[], timeoutMs: number): Promise<Decision> {
    const { store, local } = this.#parts
    const counters = items.map(item => this.#counter(id, item, item.cost))
    const several = items.length > 1
    const args: string[] = []
    for (const counter of counters) {
      const { key, rule, cost } = counter
      args.push(key, ...(several ? rule.inSeconds : rule.inMilliseconds), `${cost}`)
      if (rule.algorithm !== 'bucket') this.#noteWindow(counter)
    }
    if (!store) return decide(id, local.decide(counters, false, Date.now()))
    try {
      const reply = await store.send({ command: several ? 'cl.mthrottle' : 'cl.pthrottle', args, timeoutMs })
      const [, decisive, waitMs, limits] = (several ? reply : [0, 0, -1, [reply]]) as MultiReply
      const now = Date.now()
      const statuses = counters.map((counter, i) => {
        const status = readFigures(counter, limits[i] as Figures, several ? 1000 : 1)
        if (several && i === decisive) status.retryAfterMs = waitOf(waitMs)
        if (counter.fail === 'local') local.remember(counter.key, counter.rule, status, counter.cost, now)
        return status
      })
      return decide(id, statuses, undefined, statuses[decisive])
    } catch (error) {
      return decide(id, local.decide(counters, false, Date.now()), error as StoreError)
    }
  }

  async #debit(counter: RuleCounter, timeoutMs: number, refundBy?: number): Promise<{ statuses: Status[]; error?: StoreError }> {
    const { store, local, backlog } = this.#parts
    const { key, rule, fail } = counter
    if (!store) return { statuses: local.decide([counter], true, Date.now()) }
    try {
      const reply = await backlog.send(chargeTo(store, counter, Date.now(), refundBy), 0, timeoutMs)
      const status = readFigures(counter, reply as Figures, 1)
      if (fail === 'local') local.remember(key, rule, status, rule.algorithm === 'bucket' ? 1 : 0, Date.now())
      return { statuses: rule.unlimited ? [] : [status] }
    } catch (error) {
      return { statuses: local.decide([counter], true, Date.now()), error: error as StoreError }
    }
  }

  /**
   * Asks when a window ends that is known to last until earliest. The next one would end a whole
   * period after that, or later.
   */
  async #windowEnd({ key, rule }: RuleCounter, earliest: number, timeoutMs: number): Promise<number> {
    const askedAt = Date.now()
    const request = { command: 'cl.pdebit', args: [key, ...rule.inMilliseconds, '0'], timeoutMs }
    const reply = await this.#parts.store?.send(request).catch(() => undefined) as Figures | undefined
    const left = reply ? windowLeft(rule, reply[4]) : Infinity
    return Date.now() + left < earliest + rule.periodMs ? askedAt + left - 1 : earliest
  }

  /** Different counts are right for callers on different plans, so only one caller's are a fault. */
  #noteWindow(counter: RuleCounter): void {
    const { name, key, rule } = counter
    let byPeriod = this.#latestWindows.get(name)
    if (!byPeriod) this.#latestWindows.set(name, (byPeriod = new Table(MAX_PERIODS, () => 0)))
    const latest = byPeriod.get(rule.keySuffix)
    byPeriod.set(rule.keySuffix, counter)
    if (latest && latest.rule.count !== rule.count && latest.key === key) {
      this.#parts.log.once(`${rule.keySuffix} ${name}`, `the rules ${latest.rule.text} and ${rule.text} share one counter, since both have the name `
        + `${JSON.stringify(name.slice(0, 80))}. Unless the caller's plan has changed, give them different names`)
    }
  }

  #counter(id: string, { name, rule, fail }: LimitItem, cost: number): RuleCounter {
    return { name, rule, fail, cost, least: 0, key: storedKey(this.#prefix, id, name, rule) }
  }
}

/** A bucket's key has its rate, so no other rule could find the count of an unlimited one. */
function isCounted({ rule }: LimitItem): boolean {
  return !rule.unlimited || rule.algorithm !== 'bucket'
}

function hasWindows({ algorithm }: Rule): boolean {
  return algorithm === 'window' || algorithm === 'sliding'
}

/** The tokens of a sliding counter count through the next window too. */
function windowLeft({ algorithm, periodMs }: Rule, resetAfterMs: number): number {
  return algorithm === 'sliding' ? resetAfterMs - periodMs : resetAfterMs
}

/** Returns from when a refund for a call would credit other calls, by this process's clock. */
function refundEnd(rule: Rule, at: number): number {
  if (hasWindows(rule)) return windowAt(rule, at).end
  return rule.algorithm === 'log' ? at + rule.periodMs : Infinity
}

/** A refund is sent only before refundBy. A bucket's charge shrinks at its rate while it is kept. */
function chargeTo(store: Store, { name, key, rule, cost }: RuleCounter, at: number, refundBy?: number): Charge {
  const most = maxCharge(rule)
  const bucket = rule.algorithm === 'bucket'
  const windowEnd = bucket ? Infinity : windowAt(rule, at).end
  const endOf = (tokens: number) => {
    if (tokens < 0) return (refundBy ?? refundEnd(rule, at)) - REFUND_MARGIN_MS
    return bucket || rule.algorithm === 'window' ? windowEnd : at + rule.periodMs
  }
  return {
    name, account: key, group: `${windowEnd}`, tokens: Math.max(-most, Math.min(cost, most)), most, at,
    left: (tokens, since, now) => {
      if (!bucket) return now < endOf(tokens) ? tokens : 0
      const drained = Math.floor((Math.max(0, now - since) * rule.count) / rule.periodMs)
      return Math.abs(tokens) > drained ? tokens - Math.sign(tokens) * drained : 0
    },
    send: (tokens, agoMs, delivery) => store.send({
      ...delivery, command: 'cl.pdebit', args: [key, ...rule.inMilliseconds, `${tokens}`],
      sendBy: tokens !== 0 && (agoMs > 0 || refundBy !== undefined) ? endOf(tokens) : undefined,
    }),
  }
}

/** Returns the largest charge that a key can record. A larger one would fail, and so cost nothing. */
function maxCharge({ algorithm, count, periodMs }: Rule): number {
  switch (algorithm) {
    case 'bucket': return Math.floor((MAX_PERIOD_MS / periodMs) * count)
    case 'window': return (periodMs * 1e6) / 2
    case 'sliding': return Infinity
    case 'log': return 2000
  }
}
