// Decisions in this process, for when the store makes none.
import type { Source, Status } from './decision.js'
import type { Limited } from './limits.js'
import type { Rule } from './rule.js'
import { Table } from './table.js'
import { type Answer, type Tally, tallyOf } from './tally.js'

/** One limit of one identity, in one call. */
export interface Counter extends Limited {
  key: string
  /** The tokens that must be left for the call to pass, if that is more than its cost. */
  least: number
}

/** The store's last answer for a key. */
interface Usage extends Answer {
  key: string
  rule: Rule
  /** Goes on from the answer, once a call has been counted in this process. */
  tally: Tally | undefined
}

/** How many answers may wait to be filed. */
const MAX_UNFILED = 16
/** Keeps sums of fractions from missing a whole token. */
const ROUNDING = 1e-9
/** The wait for a place. Requests mostly end long before their leases, but nobody knows when. */
export const PLACE_RETRY_MS = 1000

/** A count goes on from the store's last answer, so that an outage gives no caller a fresh allowance. */
export class LocalCounts {
  /** Is read through #usages. */
  readonly #filed: Table<Usage>
  /** The latest answers, oldest first. */
  readonly #unfiled: Usage[] = []
  /** The keys without an answer are apart, so that a flood which a full store refuses displaces no answer. */
  readonly #unanswered: Table<Usage>
  /** The open reservations of this process, by their caller and policy. */
  readonly #places = new Map<string, Set<object>>()
  readonly #share: number

  /** share is the part of each limit that this process grants. */
  constructor(maxKeys: number, share: number) {
    this.#filed = new Table(maxKeys, shareUsed)
    this.#unanswered = new Table(maxKeys, shareUsed)
    this.#share = share
  }

  get #usages(): Table<Usage> {
    this.fileAnswers()
    return this.#filed
  }

  /** Notes the store's answer. need is the number of tokens for which a refusal has its wait. */
  remember(key: string, rule: Rule, status: Status, need: number, now: number): void {
    if (rule.count === 0) return
    const { exceeded, remaining, retryAfterMs, resetAfterMs } = status
    let used = rule.burst - remaining
    if (rule.algorithm === 'bucket') {
      const perMs = rule.count / rule.periodMs
      used = retryAfterMs > 0 ? rule.burst - need + retryAfterMs * perMs : Math.min(used, resetAfterMs * perMs)
    } else if (exceeded && remaining === 0 && (need === 0 || rule.algorithm === 'window')) {
      used++ // it may be overdrawn
    }
    const retryAt = retryAfterMs && now + retryAfterMs
    const usage = { key, rule, at: now, used, retryAt, resetAt: now + resetAfterMs, tally: undefined }
    if (this.#unfiled.push(usage) >= MAX_UNFILED) this.fileAnswers()
  }

  /**
   * Moves the latest answers into the table. That is the slowest part of a call, since the table is too
   * large for the CPU's caches. So it is done while the store answers the next call.
   */
  fileAnswers(): void {
    for (let answer = this.#unfiled.shift(); answer; answer = this.#unfiled.shift()) {
      const { key, rule, used, at } = answer
      const known = this.#filed.get(key)
      const tally = (known ?? this.#unanswered.get(key))?.tally
      // A larger count has calls that the store has not seen, and holds in a second outage too.
      if (tally && tally.used(rule, at) > used) answer.tally = tally
      if (known) {
        // Changing an entry in place spares the collector, and a second look-up.
        known.rule = rule
        known.at = at
        known.used = used
        known.retryAt = answer.retryAt
        known.resetAt = answer.resetAt
        known.tally = answer.tally
      } else {
        this.#unanswered.delete(key)
        this.#filed.set(key, answer)
      }
    }
  }

  /** Returns when the store last answered for a key, if that was under this rule, and otherwise 0. */
  answeredAt(key: string, rule: Rule): number {
    const usage = this.#usages.get(key) ?? this.#unanswered.get(key)
    return usage?.rule.text === rule.text ? usage.at : 0
  }

  forget(key: string): void {
    this.#usages.delete(key)
    this.#unanswered.delete(key)
    this.#places.delete(key)
  }

  takePlace(key: string, holder: object): void {
    this.#places.set(key, (this.#places.get(key) ?? new Set()).add(holder))
  }

  freePlace(key: string, holder: object): void {
    const holders = this.#places.get(key)
    if (holders?.delete(holder) && holders.size === 0) this.#places.delete(key)
  }

  /**
   * Applies each counter's failure mode. A check takes tokens from all or none. A charge overdraws,
   * and corrects a call that was made agoMs before now. An unlimited rule gets no status.
   */
  decide(counters: Counter[], overdraw: boolean, now: number, agoMs = 0): Status[] {
    const look = (take: boolean) => counters.map(counter => {
      const { rule, fail } = counter
      if (rule?.count === 0 && fail !== 'open') return overZero(counter)
      if (rule?.algorithm === 'concurrent' && fail === 'local') return this.#countPlaces(counter, rule, take)
      if (rule && fail === 'local') return this.#count(counter, rule, take, overdraw, now, agoMs)
      return statusOf(counter, fail === 'open' ? 'fail_open' : 'fail_closed')
    }).filter((_, i) => !counters[i]?.rule?.unlimited)
    if (overdraw) return look(true)
    const statuses = look(false)
    return statuses.some(status => status.exceeded || status.source === 'fail_closed') ? statuses : look(true)
  }

  /** A reservation that passes takes its place itself. However small the share, there is one. */
  #countPlaces(counter: Counter, rule: Rule, take: boolean): Status {
    const places = Math.max(1, Math.floor(rule.count * this.#share + ROUNDING))
    const free = Math.max(0, places - (this.#places.get(counter.key)?.size ?? 0))
    return {
      ...statusOf(counter, 'local'), exceeded: free === 0, remaining: take ? free - 1 : free,
      retryAfterMs: free === 0 ? PLACE_RETRY_MS : 0,
    }
  }

  #count(counter: Counter, rule: Rule, take: boolean, overdraw: boolean, now: number, agoMs: number): Status {
    // Under a share, tokens weigh more. A call that the whole limit could allow still fits.
    const weigh = (tokens: number) => Math.min(tokens / this.#share, Math.max(tokens, rule.burst))
    const answered = this.#usages.get(counter.key)
    const usage = answered ?? this.#unanswered.get(counter.key) ?? unused(counter.key, rule, now)
    const tally = (usage.tally ??= tallyOf(rule, usage))
    const need = weigh(overdraw ? 1 : Math.max(counter.cost, counter.least))
    let used = tally.used(rule, now)
    let exceeded = used + need > rule.burst + ROUNDING
    if (take) {
      tally.add(rule, overdraw ? counter.cost / this.#share : weigh(counter.cost), now, agoMs)
      used = tally.used(rule, now)
      if (overdraw) exceeded = used > rule.burst + ROUNDING
      usage.rule = rule
      if (!answered) this.#unanswered.set(counter.key, usage)
    }
    const timeUntil = (tokens: number) => (used > tokens ? Math.max(1, Math.ceil(tally.timeUntil(rule, tokens, now))) : 0)
    return {
      ...statusOf(counter, 'local'), exceeded,
      remaining: Math.max(0, Math.floor((rule.burst - used) * this.#share + ROUNDING)),
      retryAfterMs: exceeded && need <= rule.burst ? timeUntil(rule.burst - need) : 0,
      resetAfterMs: timeUntil(0),
    }
  }
}

function shareUsed({ rule, tally, used, resetAt }: Usage, now: number): number {
  return (tally?.used(rule, now) ?? (now < resetAt ? used : 0)) / rule.burst
}

function unused(key: string, rule: Rule, now: number): Usage {
  return { key, rule, at: now, used: 0, retryAt: 0, resetAt: now, tally: undefined }
}

/** Returns a status without figures. */
export function statusOf({ name, id, rule, cost }: Limited, source: Source): Status {
  return {
    name, key: id, rule: rule?.text ?? '', cost, source, exceeded: false, limit: rule?.burst ?? 0,
    remaining: 0, retryAfterMs: 0, resetAfterMs: 0,
  }
}

/** Returns the status of a rule of 0, which needs no count to know that a call is over it. */
export function overZero(item: Limited): Status {
  return { ...statusOf(item, 'local'), exceeded: true }
}
