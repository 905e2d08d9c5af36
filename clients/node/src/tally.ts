// The four algorithms, for counting in this process. Times are Unix milliseconds. Tokens can be
// fractions, since they weigh more under a local share.
import type { Rule } from './rule.js'

/** The tokens that one caller has in use. A call passes its rule, whose count may have changed. */
export interface Tally {
  used(rule: Rule, now: number): number
  /** Takes tokens, or gives them back, for a call that was made agoMs before now. */
  add(rule: Rule, tokens: number, now: number, agoMs: number): void
  /** Returns the time until at most so many tokens are in use. More than that must be now. */
  timeUntil(rule: Rule, tokens: number, now: number): number
}

/** What the store has said of a count. */
export interface Answer {
  at: number
  used: number
  /** When a call that was refused could pass, or 0. */
  retryAt: number
  resetAt: number
}

/** Bounds the memory of a log. Beyond it, a few tokens count for a little longer. */
const MAX_LOG_ENTRIES = 100
/** The number of instants over which the tokens in an answer for a log are spread. */
const LOG_STEPS = 16
/** The largest count of a log that must never admit too many, as that of a login. */
const MAX_STRICT_LOG = 16

/** Returns a tally that goes on from the store's answer. */
export function tallyOf(rule: Rule, answer: Answer): Tally {
  switch (rule.algorithm) {
    case 'bucket': return new Bucket(answer)
    case 'window': return new Window(answer)
    case 'sliding': return new Sliding(answer, rule)
    case 'log': return new Log(answer, rule)
    case 'concurrent': throw new TypeError('cellserver: places have no tally')
  }
}

class Bucket implements Tally {
  #used: number
  #at: number

  constructor({ used, at }: Answer) {
    this.#used = used
    this.#at = at
  }

  used({ count, periodMs }: Rule, now: number): number {
    return Math.max(0, this.#used - (Math.max(0, now - this.#at) * count) / periodMs)
  }

  add(rule: Rule, tokens: number, now: number, agoMs: number): void {
    const used = this.used(rule, now)
    this.#used = Math.max(0, used + stillCounting(tokens, agoMs, used, rule, now))
    this.#at = now
  }

  timeUntil(rule: Rule, tokens: number, now: number): number {
    return ((this.used(rule, now) - tokens) * rule.periodMs) / rule.count
  }
}

class Window implements Tally {
  #used: number
  #end: number

  constructor({ used, resetAt }: Answer) {
    this.#used = used
    this.#end = resetAt
  }

  used(_: Rule, now: number): number {
    return now < this.#end ? this.#used : 0
  }

  add(rule: Rule, tokens: number, now: number, agoMs: number): void {
    const used = this.used(rule, now)
    if (used === 0) this.#end = windowAt(rule, now).end
    this.#used = Math.max(0, used + stillCounting(tokens, agoMs, used, rule, now))
  }

  timeUntil(_: Rule, __: number, now: number): number {
    return this.#end - now
  }
}

class Sliding implements Tally {
  #previous = 0
  #current: number
  #end: number

  /** The store does not say when tokens were taken. This assumes a steady caller, unless it was refused. */
  constructor({ at, used, retryAt }: Answer, rule: Rule) {
    this.#end = windowAt(rule, at).end
    if (used < rule.count && retryAt === 0) this.#previous = used
    this.#current = used - this.#carried(rule, at)
  }

  used(rule: Rule, now: number): number {
    if (now >= this.#end) {
      this.#previous = now < this.#end + rule.periodMs ? this.#current : 0
      this.#current = 0
      this.#end = windowAt(rule, now).end
    }
    return this.#carried(rule, now) + this.#current
  }

  add(rule: Rule, tokens: number, now: number, agoMs: number): void {
    this.used(rule, now)
    const start = this.#end - rule.periodMs
    if (agoMs === 0 || now - agoMs >= start) {
      if (agoMs === 0) this.#previous = Math.max(0, this.#previous + Math.min(0, this.#current + tokens))
      this.#current = Math.max(0, this.#current + tokens)
    } else if (now - agoMs >= start - rule.periodMs) {
      this.#previous = Math.max(0, this.#previous + tokens)
    }
  }

  timeUntil({ periodMs }: Rule, tokens: number, now: number): number {
    const room = tokens - this.#current
    return this.#end - now + (room >= 0 && this.#previous > 0
      ? -(periodMs * Math.floor(room)) / this.#previous
      : periodMs - (periodMs * Math.floor(tokens)) / this.#current)
  }

  /** Returns the part of the previous window that still counts. */
  #carried({ periodMs }: Rule, now: number): number {
    return Math.ceil((this.#previous * Math.min(this.#end - now, periodMs)) / periodMs)
  }
}

class Log implements Tally {
  /** The oldest comes first. */
  #entries: { at: number; tokens: number }[] = []

  /**
   * The store does not say when tokens were taken. They come back evenly, or in a strict log as late
   * as they could. No refusal is shortened.
   */
  constructor({ at, used, retryAt, resetAt }: Answer, rule: Rule) {
    const steps = Math.min(Math.ceil(used), LOG_STEPS)
    const first = Math.min(Math.max(at + (resetAt - at) / steps, retryAt), resetAt)
    for (let i = 0; i < steps; i++) {
      const latest = rule.count <= MAX_STRICT_LOG && (i > 0 || retryAt === 0)
      const back = latest ? resetAt : resetAt - ((resetAt - first) / Math.max(steps - 1, 1)) * (steps - 1 - i)
      this.#entries.push({ at: Math.round(back) - rule.periodMs, tokens: Math.floor((used + i) / steps) })
    }
  }

  used({ periodMs }: Rule, now: number): number {
    while ((this.#entries[0]?.at ?? now) <= now - periodMs) this.#entries.shift()
    return this.#entries.reduce((sum, entry) => sum + entry.tokens, 0)
  }

  add(rule: Rule, tokens: number, now: number, agoMs: number): void {
    const at = now - agoMs
    if (agoMs >= rule.periodMs || tokens === 0) return
    this.used(rule, now)
    if (tokens > 0) {
      this.#entries.splice(this.#entries.findLastIndex(entry => entry.at <= at) + 1, 0, { at, tokens })
      if (this.#entries.length > MAX_LOG_ENTRIES) this.#mergeClosest()
      return
    }
    let refund = -tokens
    for (const entry of this.#entries.toSorted((a, b) => Math.abs(a.at - at) - Math.abs(b.at - at))) {
      const part = Math.min(refund, entry.tokens)
      entry.tokens -= part
      refund -= part
    }
    this.#entries = this.#entries.filter(entry => entry.tokens > 0)
  }

  timeUntil({ periodMs }: Rule, tokens: number, now: number): number {
    let later = 0
    const lastToGo = this.#entries.findLast(entry => (later += entry.tokens) > tokens)
    return lastToGo ? lastToGo.at + periodMs - now : 0
  }

  /** Moves the tokens of one entry to the next, which never admits more. */
  #mergeClosest(): void {
    const gaps = this.#entries.map((entry, i) => (this.#entries[i + 1]?.at ?? Infinity) - entry.at)
    const i = gaps.indexOf(Math.min(...gaps))
    const [merged] = this.#entries.splice(i, 1)
    const next = this.#entries[i]
    if (merged && next) next.tokens += merged.tokens
  }
}

/** Returns the part of a late charge or refund that a limit takes, as the server reckons it. */
function stillCounting(charge: number, agoMs: number, used: number, rule: Rule, now: number): number {
  if (rule.algorithm === 'window') return now - agoMs >= windowAt(rule, now).start ? charge : 0
  const tokens = Math.abs(charge)
  const drained = Math.floor((agoMs * rule.count) / rule.periodMs)
  // The tokens that may have drained before those of the call.
  const queue = charge < 0 ? Math.max(0, rule.burst - tokens) : used > 0 ? rule.burst : 0
  return Math.sign(charge) * Math.max(0, Math.min(queue + tokens - drained, tokens))
}

/** Returns from when a refund for a call would credit other calls, by this process's clock. */
export function refundEnd(rule: Rule, at: number): number {
  if (rule.algorithm === 'bucket') return Infinity
  return rule.algorithm === 'log' ? at + rule.periodMs : windowAt(rule, at).end
}

export function windowAt({ calendar, periodMs }: Rule, now: number): { start: number; end: number } {
  const start = now - (now % periodMs)
  return calendar?.periodAt(now) ?? { start, end: start + periodMs }
}
