// Decisions in this process, for when the store makes none.
import type { Source, Status } from './decision.js'
import type { Item } from './limits.js'
import type { Rule } from './rule.js'
import { Table } from './table.js'

/** One limit of one identity, in one call. */
export interface Counter extends Item {
  key: string
  /** The tokens that must be left for the call to pass, if that is more than its cost. */
  least: number
}

/** The tokens in use at an instant. Those of a fixed window last until end; others drain steadily. */
interface Usage {
  rule: Rule
  used: number
  at: number
  end: number
  /** Whether it includes calls that the store has not seen. */
  local: boolean
}

/** Keeps sums of fractions from missing a whole token. */
const ROUNDING = 1e-9

/**
 * Counts each fixed window as such, and every other limit as a bucket. A count goes on from the
 * store's last answer, so that an outage gives no caller a fresh allowance.
 */
export class LocalCounts {
  readonly #usages: Table<Usage>
  readonly #share: number

  /** share is the part of each limit that this process grants. */
  constructor(maxKeys: number, share: number) {
    this.#usages = new Table(maxKeys, (usage, now) => usedAt(usage, now) / usage.rule.burst)
    this.#share = share
  }

  /** Notes the store's answer. need is the number of tokens for which a refusal has its wait. */
  remember(key: string, rule: Rule, status: Status, need: number, now: number): void {
    let used = rule.burst - status.remaining
    const perMs = rule.count / rule.periodMs
    if (rule.algorithm === 'window') {
      if (status.exceeded && status.remaining === 0) used++ // it may be overdrawn
    } else if (status.retryAfterMs > 0) {
      const untilRetry = rule.burst - need + status.retryAfterMs * perMs
      used = rule.algorithm === 'bucket' ? untilRetry : Math.max(used, untilRetry)
    } else if (rule.algorithm === 'bucket') {
      used = Math.min(used, status.resetAfterMs * perMs)
    }
    const before = this.#usages.get(key)
    if (before?.local && usedAt(before, now) > used) return // nor does a second outage
    const usage = { rule, used, at: now, end: now + status.resetAfterMs, local: false }
    if (before) Object.assign(before, usage) // spares the collector, and a second look-up
    else this.#usages.set(key, usage)
  }

  /** Applies each counter's failure mode. A check takes tokens from all or none; a charge overdraws. */
  decide(counters: Counter[], overdraw: boolean, now: number): Status[] {
    const look = (take: boolean) => counters.map(counter => {
      const { rule, fail } = counter
      if (rule && fail === 'local') return this.#count(counter, rule, take, overdraw, now)
      return statusOf(counter, fail === 'open' ? 'fail_open' : 'fail_closed')
    })
    if (overdraw) return look(true)
    const statuses = look(false)
    return statuses.some(status => status.exceeded || status.source === 'fail_closed') ? statuses : look(true)
  }

  #count(counter: Counter, rule: Rule, take: boolean, overdraw: boolean, now: number): Status {
    // Under a share, tokens weigh more. A call that the whole limit could allow still fits.
    const weigh = (tokens: number) => Math.min(tokens / this.#share, Math.max(tokens, rule.burst))
    const before = this.#usages.get(counter.key)
    let used = before ? usedAt(before, now) : 0
    const end = before && used > 0 ? before.end : windowEnd(rule, now)
    const need = weigh(overdraw ? 1 : Math.max(counter.cost, counter.least))
    let exceeded = used + need > rule.burst + ROUNDING
    if (take) {
      used = Math.max(0, used + (overdraw ? counter.cost / this.#share : weigh(counter.cost)))
      if (overdraw) exceeded = used > rule.burst + ROUNDING
      this.#usages.set(counter.key, { rule, used, at: now, end, local: true })
    }
    const timeFor = (tokens: number) => tokens <= 0 ? 0
      : Math.ceil(rule.algorithm === 'window' ? end - now : (tokens * rule.periodMs) / rule.count)
    return {
      ...statusOf(counter, 'local'), exceeded,
      remaining: Math.max(0, Math.floor((rule.burst - used) * this.#share + ROUNDING)),
      retryAfterMs: exceeded && need <= rule.burst ? timeFor(used + need - rule.burst) : 0,
      resetAfterMs: timeFor(used),
    }
  }
}

/** Returns a status without figures. */
export function statusOf({ name, rule, cost }: Item, source: Source): Status {
  return {
    name, rule: rule?.text ?? '', cost, source, exceeded: false, limit: rule?.burst ?? 0,
    remaining: 0, retryAfterMs: 0, resetAfterMs: 0,
  }
}

function usedAt({ rule, used, at, end }: Usage, now: number): number {
  if (rule.algorithm === 'window') return now < end ? used : 0
  return Math.max(0, used - (Math.max(0, now - at) * rule.count) / rule.periodMs)
}

function windowEnd(rule: Rule, now: number): number {
  return rule.calendar?.periodAt(now).end ?? now - (now % rule.periodMs) + rule.periodMs
}
