// Calls that name the server's policies.
import type { Charge, Delivery } from './backlog.js'
import { DAY_MS } from './calendar.js'
import type { Command } from './connection.js'
import { decide, type Decision, type Status } from './decision.js'
import { lacksAgo, StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { keyOf, policyIdentity } from './key.js'
import type { FailureMode, PolicyItem } from './limits.js'
import { type Counter, statusOf } from './local.js'
import type { Parts } from './parts.js'
import { localKey, Plans, type PolicyLimit, type Terms } from './plans.js'
import type { Estimate } from './reservation.js'
import { parseRule, type Rule } from './rule.js'
import type { Store } from './store.js'
import { stillCounting, windowAt } from './tally.js'

type LimitReply = [
  policy: string, name: string, rule: string, fail: FailureMode, shadow: number,
  ...figures: Figures, assigned: number, banMs?: number,
]
const LIMIT = 6
const RETRY_AFTER = 8
const ASSIGNED = 10
const BAN_MS = 11

type Reply = [status: number, decisive: number, retryAfterMs: number, limits: LimitReply[]]
const OVER_LIMIT = 1
const BLOCKED = 2

/**
 * The shortest period across whose end kept charges are never added up. Keeping them apart by the
 * minute too would fill the backlog within a long outage.
 */
const EXACT_PERIOD_MS = 3_600_000

export class Policies {
  readonly #parts: Parts
  readonly #plans: Plans

  constructor(parts: Parts, maxKeys: number) {
    this.#parts = parts
    this.#plans = new Plans(parts.local, maxKeys)
  }

  /** Reports whether an outage would have the call refused. */
  failsClosed(id: string, items: PolicyItem[]): boolean {
    return items.some(item => (this.#plans.terms(id, item)?.limits ?? [item]).some(({ fail }) => fail === 'closed'))
  }

  async check(id: string, items: PolicyItem[], timeoutMs: number): Promise<Decision> {
    const { store } = this.#parts
    if (!store) return decide(id, this.#decideLocally(id, items, false, 0), needsFallback(items))
    const args = [policyIdentity(id)]
    for (const { argument, cost } of items) args.push(argument, `${cost}`)
    try {
      return this.#read(id, items, await store.send({ command: 'cl.check', args, timeoutMs }) as Reply, false)
    } catch (error) {
      return decide(id, this.#decideLocally(id, items, false, 0), error as StoreError)
    }
  }

  async charge(id: string, item: PolicyItem, tokens: number, timeoutMs: number, agoMs: number): Promise<Decision> {
    const { store, backlog } = this.#parts
    const items = [{ ...item, cost: tokens }]
    if (!store) return decide(id, this.#decideLocally(id, items, true, agoMs), needsFallback(items))
    try {
      const charge = this.#chargeTo(store, id, item, tokens, Date.now() - agoMs)
      return this.#read(id, items, await backlog.send(charge, agoMs, timeoutMs) as Reply, true)
    } catch (error) {
      return decide(id, this.#decideLocally(id, items, true, agoMs), error as StoreError)
    }
  }

  /**
   * Returns how to correct a call. A refund has the age of the call. A further charge has none,
   * since a full bucket would ignore it.
   */
  estimates(id: string, items: PolicyItem[], askedAt: number, timeoutMs: number): Estimate[] {
    const { store, log } = this.#parts
    const ageOf = (tokens: number) => (tokens < 0 ? Math.max(1, Date.now() - askedAt) : 0)
    return items.map(item => ({
      name: item.name,
      tokens: item.cost,
      inCheck: true,
      correct: async tokens => {
        const { error } = await this.charge(id, item, tokens, timeoutMs, ageOf(tokens))
        if (error) log.failed(error, 'charges have not reached the store')
      },
      correctLocally: tokens => {
        this.#decideLocally(id, [{ ...item, cost: tokens }], true, tokens < 0 ? Math.max(0, Date.now() - askedAt) : 0)
      },
      owed: (tokens, at) => store && this.#chargeTo(store, id, item, tokens, tokens < 0 ? askedAt : at),
    }))
  }

  /** Forgets what this process has counted for the policies, and returns the commands for the store. */
  reset(id: string, items: PolicyItem[]): Command[] {
    return items.map(item => {
      this.#plans.reset(id, item)
      for (const limit of fallbackOf(item) ?? []) this.#parts.local.forget(localKey(id, limit))
      this.#parts.backlog.forget(accountOf(id, item))
      return { command: 'cl.reset', args: [policyIdentity(id), item.name] }
    })
  }

  /** It counts for as long as one of the policy's limits would take it, or a day if those are not known. */
  #chargeTo(store: Store, id: string, item: PolicyItem, tokens: number, at: number): Charge {
    const terms = this.#plans.terms(id, item)
    const enforced = terms?.limits.map(limit => limit.rule) ?? []
    const rules = [...enforced, ...(terms?.shadows.map(parseRule) ?? [])].filter(rule => rule.count > 0)
    const identity = policyIdentity(id)
    const send = (delivery: Delivery, ...rest: string[]) =>
      store.send({ ...delivery, command: 'cl.charge', args: [identity, item.argument, ...rest] })
    return {
      name: item.name, account: accountOf(id, item), group: `${groupEnd(rules, at)} ${item.argument}`,
      tokens, most: Number.MAX_SAFE_INTEGER, at,
      left: (sum, since, now) => {
        const counts = rules.length > 0 ? rules.some(rule => now < countsUntil(rule, sum, since)) : now < since + DAY_MS
        return counts ? sum : 0
      },
      send: async (sum, agoMs, delivery) => {
        try {
          return await (agoMs > 0 ? send(delivery, `${sum}`, 'AGO', `${agoMs}`) : send(delivery, `${sum}`))
        } catch (error) {
          if (agoMs === 0 || !lacksAgo(error)) throw error
          // Such a server takes it now in every limit. So a refund is cut to what one of the limits
          // that are known here would still take.
          this.#parts.log.warn('ago', 'the server lacks AGO, so late charges count as made now; upgrade it')
          const parts = (terms ? enforced : item.rule ? [item.rule] : []).map(rule => stillCounting(sum, agoMs, 0, rule, Date.now()))
          return send(delivery, `${sum < 0 && parts.length > 0 ? Math.min(...parts) : sum}`)
        }
      },
    }
  }

  #read(id: string, items: PolicyItem[], reply: Reply, charge: boolean): Decision {
    const [verdict, index, retryAfterMs, rows] = reply
    const now = Date.now()
    const wait = waitOf(retryAfterMs)
    const decisiveRow = rows[index]
    const statuses: Status[] = []
    // Release 0.4.0 does not say that a ban begins, but no limit accounts for its wait. Any policy
    // that has refused may be the one that bans.
    const banBegins = verdict === OVER_LIMIT && !charge && retryAfterMs > (decisiveRow?.[RETRY_AFTER] ?? Infinity)
    let decisive: Status | undefined
    for (const item of items) {
      const own = rows.filter(row => row[0] === item.name)
      const assigned = own.length === 0 || own.some(row => row[ASSIGNED])
      const terms: Terms = { policy: item.name, limits: [], shadows: [], assigned }
      let banMs = 0
      for (const row of own) {
        const [policy, name, text, fail, shadow, limited] = row
        if (shadow) {
          terms.shadows.push(text)
          continue
        }
        banMs = Math.max(banMs, row[BAN_MS] ?? (banBegins && limited && item.cost > 0 ? wait : 0))
        // A count of 0 is sent as 1, which every client can read.
        const rule = parseRule(row[LIMIT] === 0 ? text.replace(/^\d+/, '0') : text)
        const limit = { name: `${policy}/${name}`, rule, fail }
        const counter = counterOf(id, limit, item.cost)
        const status = readFigures(counter, row.slice(5, 10) as Figures, 1)
        this.#parts.local.remember(counter.key, limit.rule, status, charge ? 1 : Math.max(item.cost, 1), now)
        if (row === decisiveRow) decisive = status
        terms.limits.push(limit)
        statuses.push(status)
      }
      const blocked = verdict === BLOCKED && (!decisiveRow || own.includes(decisiveRow))
      const until = blocked ? now + (wait || Infinity) : banMs && now + banMs
      this.#plans.remember(id, item, terms, until ? { until, isBan: !blocked || !!decisiveRow } : undefined)
    }
    if (verdict === BLOCKED) {
      return decide(id, [blockOf(decisiveRow?.[0] ?? items[0]?.name ?? '', 'store', wait)])
    }
    const decision = decide(id, statuses, undefined, decisive)
    if (decision.overLimit) decision.retryAfterMs = wait
    return decision
  }

  #decideLocally(id: string, items: PolicyItem[], charge: boolean, agoMs: number): Status[] {
    const now = Date.now()
    const counters: Counter[] = []
    for (const item of items) {
      const wait = this.#plans.blockedUntil(id, item) - now
      if (wait > 0 && !charge) return [blockOf(item.name, 'local', wait === Infinity ? 0 : wait)]
      const limits = this.#plans.terms(id, item)?.limits ?? fallbackOf(item)
      counters.push(...(limits?.map(limit => counterOf(id, limit, item.cost)) ?? [{ ...item, key: '', least: 1 }]))
    }
    return this.#parts.local.decide(counters, charge, now, agoMs)
  }
}

function fallbackOf({ name, rule, fail }: PolicyItem): PolicyLimit[] | undefined {
  return rule && [{ name: `${name}/fallback`, rule, fail }]
}

function needsFallback(items: PolicyItem[]): StoreError | undefined {
  const item = items.find(({ fail }) => fail === 'closed')
  return item && new StoreError('MISCONFIGURED',
    `a Limiter without a URL needs a fallback for each policy, as in { policy: '${item.name}', fallback: '100/1m' }`)
}

function accountOf(id: string, item: PolicyItem): string {
  return keyOf('{}', id, item.name)
}

/** Returns the instant from which a limit would no longer take tokens that were used at another. */
function countsUntil(rule: Rule, tokens: number, at: number): number {
  if (rule.algorithm === 'window') return windowAt(rule, at).end
  return at + (rule.algorithm === 'bucket' ? ((rule.burst + Math.abs(tokens)) * rule.periodMs) / rule.count : rule.periodMs)
}

/** Returns the end of the time whose kept charges are added up. Their sum has the age of the oldest. */
function groupEnd(rules: Rule[], at: number): number {
  const spanOf = (rule: Rule) => Math.max(1000, Math.round((rule.burst * rule.periodMs) / rule.count))
  const longestMs = rules.length > 0 ? Math.max(...rules.map(spanOf)) : DAY_MS
  const exact = rules.filter(rule => rule.algorithm !== 'bucket' && rule.periodMs >= EXACT_PERIOD_MS)
  const ends = exact.map(rule => windowAt(rule, at).end)
  return ends.length > 0 ? Math.min(...ends) : at - (at % longestMs) + longestMs
}

function counterOf(id: string, limit: PolicyLimit, cost: number): Counter {
  return { name: limit.name, rule: limit.rule, fail: limit.fail, cost, least: 1, key: localKey(id, limit) }
}

function blockOf(name: string, source: 'store' | 'local', retryAfterMs: number): Status {
  return { ...statusOf({ name, rule: undefined, cost: 0, fail: 'closed' }, source), exceeded: true, retryAfterMs }
}
