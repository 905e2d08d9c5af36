// Calls that name the server's policies.
import { DAY_MS } from './calendar.js'
import type { Charge } from './charges.js'
import type { Command } from './resp.js'
import type { Delivery } from './debts.js'
import { decide, type Decision, type Status } from './decision.js'
import { NEEDS_RESERVE, StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { keyOf, policyIdentity } from './key.js'
import type { Kind, OnFailure, Waiting } from './kind.js'
import { Learner } from './learner.js'
import { type FailureMode, isPolicy, type Item, type LimitItem, type PolicyItem } from './limits.js'
import { type Counter, statusOf } from './local.js'
import { memoize } from './memo.js'
import type { Parts } from './parts.js'
import { localKey, Plans, type PolicyLimit, policyLimit, type Terms } from './plans.js'
import { isLong, limitsPlaces, parseRule, type Rule } from './rule.js'
import type { Store } from './store.js'
import { windowAt } from './tally.js'

type LimitReply = [
  policy: string, name: string, rule: string, fail: FailureMode, shadow: number,
  ...figures: Figures, assigned: number, banMs: number, triple?: number,
]
const RULE = 2
const SHADOW = 4
const LIMIT = 6
const ASSIGNED = 10
const BAN_MS = 11
const TRIPLE = 12

export type Reply = [status: number, decisive: number, retryAfterMs: number, limits: LimitReply[]]
const BLOCKED = 2

/**
 * The shortest period across whose end kept charges are never added up. Keeping them apart by the
 * minute too would fill the outbox within a long outage.
 */
const EXACT_PERIOD_MS = 3_600_000
/** How many limits with the same rule are remembered. */
const MAX_LIMITS_WITH_RULE = 16

export class Policies implements Kind<PolicyItem> {
  readonly #parts: Parts
  readonly #plans: Plans
  readonly #learner: Learner

  constructor(parts: Parts, maxKeys: number) {
    this.#parts = parts
    this.#plans = new Plans(parts.local, maxKeys)
    this.#learner = new Learner(parts, this.#plans, (name, argument, reply) => {
      const [, , , rows] = reply as Reply
      this.#plans.rememberPlan(termsOf({ name, argument }, rows, Date.now()))
    })
  }

  /** Reports whether an outage would have the call refused. */
  failsClosed(item: PolicyItem): boolean {
    return this.#plans.terms(item.id, item)?.limits.some(({ fail }) => fail === 'closed') ?? item.fail === 'closed'
  }

  /** Reports whether it is a policy that limits requests in flight, as far as this process knows. */
  hasPlaces(item: Item): boolean {
    if (!isPolicy(item)) return false
    const terms = this.#plans.terms(item.id, item)
    return limitsPlaces(terms?.limits[0]?.rule.text ?? terms?.shadows[0] ?? item.rule?.text ?? '')
  }

  async ask(
    store: Store, id: string, items: PolicyItem[], timeoutMs: number, onFailure: OnFailure, waiting?: Waiting,
  ): Promise<Decision> {
    const args = [policyIdentity((items[0] as PolicyItem).id)]
    for (const { argument, cost } of items) args.push(argument, `${cost}`)
    if (waiting) args.push('NOBAN') // it tries until it passes, so its refusals must start no ban
    try {
      const reply = await store.send({ command: 'cl.check', args, timeoutMs, signal: waiting?.signal })
      const decision = this.read(id, items, reply as Reply, false)
      this.#parts.mistakes.decided(items)
      return decision
    } catch (error) {
      return onFailure(id, items, error as StoreError, timeoutMs, waiting)
    }
  }

  /** Learns the limits of policies for which a full store has had no room, and so has told none. */
  learn(items: Item[], reserving: boolean): void {
    for (const item of items.filter(isPolicy)) this.#learner.refresh(item, reserving, Date.now())
  }

  account({ id, name }: PolicyItem): string {
    return keyOf('{}', id, name)
  }

  words({ id, argument }: PolicyItem): [string | Buffer, string] {
    return [policyIdentity(id), argument]
  }

  /** Outside a reservation, limits on requests in flight count as unknown. */
  counters(item: PolicyItem, cost: number, reserving: boolean): Counter[] {
    const { name, id, fail } = item
    const limits = [this.#plans.terms(id, item)?.limits, fallbackOf(item)]
      .find(some => some && (reserving || !some.some(({ rule }) => rule.algorithm === 'concurrent')))
    if (!limits) return [{ name, id, rule: undefined, cost, fail: fail === 'open' ? fail : 'closed', key: '', least: 1 }]
    return limits.map(limit => {
      const counter = counterOf(id, limit, cost)
      return limit.rule.algorithm === 'concurrent' ? { ...counter, key: this.account(item) } : counter
    })
  }

  /** Returns the status of a block or ban that the store has told of, if it is still in force. */
  blockOf(items: PolicyItem[], now: number): Status | undefined {
    for (const item of items) {
      const wait = this.#plans.blockedUntil(item.id, item) - now
      if (wait > 0) return blockOf(item, 'local', wait === Infinity ? 0 : wait)
    }
    return undefined
  }

  /** Returns the error for policies that a Limiter without a URL cannot decide. */
  needsFallback(items: PolicyItem[], reserving: boolean): StoreError | undefined {
    const item = items.find(each => (each.rule ? !reserving && this.hasPlaces(each) : each.fail === 'closed'))
    return item && new StoreError('MISCONFIGURED', item.rule
      ? `the policy '${item.name}' ${NEEDS_RESERVE}`
      : `a Limiter without a URL needs a fallback for each policy, as in { policy: '${item.name}', fallback: '100/1m' }`)
  }

  reset(item: PolicyItem): Command {
    this.#plans.reset(item.id, item)
    for (const limit of fallbackOf(item) ?? []) this.#parts.local.forget(localKey(item.id, limit))
    return { command: 'cl.reset', args: [policyIdentity(item.id), item.name] }
  }

  isLong(item: PolicyItem): boolean {
    const terms = this.#plans.terms(item.id, item)
    return !terms || rulesOf(terms).some(isLong)
  }

  /**
   * It counts for as long as one of the policy's limits would take it. If those are not known, it is
   * kept for a day from now, whatever its age.
   */
  charge(store: Store, item: PolicyItem, tokens: number, at: number): Charge {
    const terms = this.#plans.terms(item.id, item)
    const rules = terms ? rulesOf(terms) : []
    const identity = policyIdentity(item.id)
    const givenUpAt = Date.now() + DAY_MS
    const send = (delivery: Delivery, ...rest: string[]) =>
      store.send({ ...delivery, command: 'cl.charge', args: [identity, item.argument, ...rest] })
    return {
      name: item.name, account: this.account(item), group: `${groupEnd(rules, at)} ${item.argument}`,
      tokens, most: Number.MAX_SAFE_INTEGER, at, agesApart: true, guesses: rules.length === 0,
      left: (sum, since, now) => {
        const counts = rules.length > 0 ? rules.some(rule => now < countsUntil(rule, sum, since)) : now < givenUpAt
        return counts ? sum : 0
      },
      send: (sum, agoMs, delivery) => agoMs > 0 ? send(delivery, `${sum}`, 'AGO', `${agoMs}`) : send(delivery, `${sum}`),
    }
  }

  readCharge(item: PolicyItem, cost: number, reply: unknown): Decision {
    return this.read(item.id, [{ ...item, cost }], reply as Reply, true)
  }

  /** Reads a reply, and remembers it for an outage. With readRule, it is one to a command of triples. */
  read(
    id: string, items: Item[], reply: Reply, charge: boolean, readRule?: (item: LimitItem, figures: Figures) => Status | undefined,
  ): Decision {
    const [verdict, index, retryAfterMs, rows] = reply
    const now = Date.now()
    const wait = waitOf(retryAfterMs)
    const decisiveRow = rows[index]
    const statuses: Status[] = []
    let decisive: Status | undefined
    let blocked: Item | undefined
    const namesBlocked = verdict === BLOCKED && rows.some(hasBlockedCaller)
    for (let i = 0; i < items.length; i++) {
      const item = items[i] as Item
      const own = rows.filter(row => (readRule ? row[TRIPLE] === i : row[0] === item.name))
      if (!isPolicy(item)) {
        const status = own[0] && readRule?.(item, figuresOf(own[0]))
        if (status) statuses.push(status)
        if (own[0] === decisiveRow) decisive = status
        continue
      }
      const terms = termsOf(item, own, now)
      let banMs = 0
      let next = 0
      for (const row of own) {
        if (row[SHADOW]) continue
        banMs = Math.max(banMs, row[BAN_MS])
        const limit = terms.limits[next++] as PolicyLimit
        const counter = counterOf(item.id, limit, item.cost)
        const status = readFigures(counter, figuresOf(row), 1)
        this.#parts.local.remember(counter.key, limit.rule, status, charge ? 1 : Math.max(item.cost, 1), now)
        if (row === decisiveRow) decisive = status
        statuses.push(status)
      }
      const isBanned = verdict === BLOCKED && !!decisiveRow && own.includes(decisiveRow) && !own.some(hasBlockedCaller)
      const isBlocked = isBanned || (namesBlocked ? own.some(hasBlockedCaller) : verdict === BLOCKED && !decisiveRow)
      if (isBlocked) blocked ??= item
      const until = isBlocked ? now + (wait || Infinity) : banMs && now + banMs
      this.#plans.remember(item.id, item, terms, until ? { until, isBan: isBanned || !isBlocked } : undefined)
      if (terms.assigned || item.argument !== item.name) {
        // An exempt caller's reply has no limits. It can be for places only if it answers triples.
        this.#learner.refresh(item, own[0] ? limitsPlaces(own[0][RULE]) : readRule !== undefined, now)
      }
    }
    if (blocked) return decide(id, [blockOf(blocked, 'store', wait)])
    // The wait for a place is shorter than the store says, so another limit may have the longest.
    // Older servers also name a place that they have granted.
    if (decisive && limitsPlaces(decisive.rule)) return decide(id, statuses)
    const decision = decide(id, statuses, undefined, decisive)
    if (decision.overLimit) decision.retryAfterMs = wait
    return decision
  }
}

function termsOf({ name, argument }: Pick<PolicyItem, 'name' | 'argument'>, rows: LimitReply[], at: number): Terms {
  const terms: Terms = { policy: name, argument, at, limits: [], shadows: [], assigned: rows.length === 0 }
  for (const row of rows) {
    if (row[ASSIGNED]) terms.assigned = true
    if (row[SHADOW]) terms.shadows.push(row[RULE])
    else terms.limits.push(limitOf(row))
  }
  return terms
}

function figuresOf(row: LimitReply): Figures {
  return [row[5], row[6], row[7], row[8], row[9]]
}

/** By the rule's text, the limits that replies have named lately. */
const limitsWithRule = memoize(() => [] as { row: LimitReply; limit: PolicyLimit }[])

/** Returns the limit that a row describes. It is worked out once, and not for each reply. */
function limitOf(row: LimitReply): PolicyLimit {
  const [policy, name, sent, fail] = row
  // A count of 0 is sent as 1, which every client can read.
  const text = row[LIMIT] === 0 ? sent.replace(/^\d+/, '0') : sent
  const known = limitsWithRule(text)
  for (const { row: other, limit } of known) if (other[0] === policy && other[1] === name && limit.fail === fail) return limit
  const limit = policyLimit(`${policy}/${name}`, parseRule(text), fail)
  if (known.unshift({ row, limit }) > MAX_LIMITS_WITH_RULE) known.pop()
  return limit
}

/** Only a reply to a command of triples says so. CL.CHECK has a single caller. */
function hasBlockedCaller(row: LimitReply): boolean {
  return row[BAN_MS] === -1
}

/** Returns the shortest lease of the places in a reply, or Infinity. A shadow limit has places too. */
export function shortestLease([, , , rows]: Reply): number {
  let leaseMs = Infinity
  for (const row of rows) if (limitsPlaces(row[RULE])) leaseMs = Math.min(leaseMs, parseRule(row[RULE]).periodMs)
  return leaseMs
}

/** A fallback's rule counts only in the failure mode local, which a Limiter without a URL always has. */
function fallbackOf({ name, rule, fail }: PolicyItem): PolicyLimit[] | undefined {
  return rule && fail === 'local' ? [policyLimit(`${name}/fallback`, rule, fail)] : undefined
}

/** Returns the rules that take a charge. */
function rulesOf({ limits, shadows }: Terms): Rule[] {
  return [...limits.map(limit => limit.rule), ...shadows.map(parseRule)].filter(rule => rule.count > 0)
}

/** Returns the instant from which a limit would no longer take tokens that were used at another. */
function countsUntil(rule: Rule, tokens: number, at: number): number {
  if (rule.algorithm === 'window') return windowAt(rule, at).end
  return at + (rule.algorithm === 'bucket' ? ((rule.burst + Math.abs(tokens)) * rule.periodMs) / rule.count : rule.periodMs)
}

/** Returns the end of the time whose kept charges can be added up. */
function groupEnd(rules: Rule[], at: number): number {
  if (rules.length === 0) return at - (at % DAY_MS) + DAY_MS
  const leastMs = Math.min(EXACT_PERIOD_MS, Math.max(...rules.map(rule => (rule.burst / rule.count) * rule.periodMs)))
  const exact = rules.filter(rule => (rule.algorithm === 'window' || rule.algorithm === 'sliding') && rule.periodMs >= leastMs)
  return Math.min(...exact.map(rule => windowAt(rule, at).end))
}

function counterOf(id: string, limit: PolicyLimit, cost: number): Counter {
  return { name: limit.name, id, rule: limit.rule, fail: limit.fail, cost, least: 1, key: localKey(id, limit) }
}

function blockOf({ name, id }: Item, source: 'store' | 'local', retryAfterMs: number): Status {
  return { ...statusOf({ name, id, rule: undefined, cost: 0, fail: 'closed' }, source), exceeded: true, retryAfterMs }
}
