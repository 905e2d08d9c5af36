// Lets a call wait for tokens: by a turn that the store books in a bucket, or else in a line.
// clients/README.md has the algorithm, which the Go and Python libraries share. It sleeps by the
// global timers and clock, so that a test's fake timers can move it on.
import { MAX_SLEEP_MS } from './alarm.js'
import { decide, type Decision, hasFigures, type Status } from './decision.js'
import { inOrder, isPolicy, type Item, type LimitItem } from './limits.js'
import type { Pacer } from './pacer.js'
import { RefusedError } from './refused.js'
import { refillMs } from './rule.js'
import type { TurnQueue } from './turns.js'
import { type LineCall, RETRY_INTERVAL_MS, WaitingCall } from './waiting-call.js'

export interface WaitCall extends LineCall {
  check(items: Item[], timeoutMs: number): Promise<Decision>
}

/** If the signal aborts during a check that takes the tokens, the call is allowed, so that they are used. */
export async function waitForTokens(pacer: Pacer, call: WaitCall): Promise<Decision> {
  call.signal?.throwIfAborted()
  const waiting = new Waiting(pacer, call)
  let decision: Decision | undefined
  try {
    return (decision = await waiting.decide())
  } finally {
    waiting.leave(decision)
  }
}

/** One call of wait. */
class Waiting extends WaitingCall<WaitCall> {
  /** Is asked first, since a cluster asks no other limit after a refusal. */
  #first: Item | undefined

  /** Returns a decision that allows the call, or rejects. */
  async decide(): Promise<Decision> {
    const { lines } = this.pacer
    for (;;) {
      if (this.waiter.line) await this.standInLine(this.waiter.line)
      const late = this.waiter.queued // so it asks once, out of order
      let decision = await this.#ask(new Map())
      let line: string | undefined
      if (this.#bucket(decision)) {
        if (!lines.book(this.all, roomOf(decision))) line = this.all
        else decision = await this.#takeTurns(decision).finally(() => { lines.unbook(this.all) })
      }
      const { allowed, decisive, retryAfterMs } = decision
      if (allowed) return decision
      if (!decisive || retryAfterMs === 0) throw new RefusedError(decision, hopeless(decision))
      this.call.signal?.throwIfAborted()
      this.#first = this.itemOf(decisive)
      if (late || !this.joinLine(line ?? this.lineOf(decisive), decisive, retryAfterMs)) {
        throw new RefusedError(decision, 'the call would have to wait for longer than timeoutMs')
      }
    }
  }

  /** Decides on the limits in which the call has had no turn. */
  async #ask(turns: Map<Item, Status>): Promise<Decision> {
    const { id, items } = this.call
    const rest = items.filter(item => !turns.has(item)).sort((a, b) => Number(b === this.#first) - Number(a === this.#first))
    const decision = await this.call.check(rest, this.pacer.tryTimeoutMs(this.longestMs))
    const limits = [...decision.limits, ...turns.values()]
    return inOrder(decision.allowed && turns.size > 0 ? decide(id, limits, decision.error) : { ...decision, limits }, items)
  }

  /** Returns the bucket to book a turn in: it has the longest wait. A spare turn may shorten that. */
  #bucket({ decisive, retryAfterMs }: Decision): LimitItem | undefined {
    if (decisive?.source !== 'store' || retryAfterMs === 0 || retryAfterMs > MAX_SLEEP_MS) return undefined
    if (!this.pacer.canBook || this.pacer.closed || this.call.signal?.aborted) return undefined
    const item = this.itemOf(decisive)
    return item && !isPolicy(item) && item.rule.algorithm === 'bucket' && item.cost > 0 ? item : undefined
  }

  /**
   * Books a turn in each bucket that refuses, and asks the other limits at that turn. If one of those
   * refuses, the turns are lost: using them later would break their buckets' pace.
   */
  async #takeTurns(decision: Decision): Promise<Decision> {
    const turns = new Map<Item, Status>()
    for (let item = this.#bucket(decision); item && decision.decisive; item = this.#bucket(decision)) {
      const status = decision.decisive
      const { outcome, waitMs } = await this.#awaitTurn(item, status)
      if (outcome === 'cancelled') {
        this.pacer.lines.release(this.all)
        this.throwIfEnded(status)
      }
      if (outcome !== 'served') return { ...decision, retryAfterMs: waitMs }
      turns.set(item, { ...status, exceeded: false, remaining: 0, retryAfterMs: 0, resetAfterMs: refillMs(item.rule) })
      decision = await this.#ask(turns)
    }
    return decision
  }

  #awaitTurn(item: LimitItem, refusal: Status): ReturnType<TurnQueue['wait']> {
    const { pacer, call: { signal } } = this
    const name = this.lineOf(refusal)
    return pacer.turnQueue(name, item).wait({
      arrival: this.waiter.arrival, cost: item.cost, signal,
      waitedMs: Date.now() - this.since, longestMs: this.longestMs, offeredMs: refusal.retryAfterMs,
      book: maxWaitMs => pacer.book(item, maxWaitMs, pacer.tryTimeoutMs(this.longestMs), signal),
      expect: waitMs => {
        // In the line of another limit it keeps its place for a moment, so that it finds those tokens.
        const { line, queued } = this.waiter
        if (queued || line?.name === name || line?.name === this.all || waitMs > RETRY_INTERVAL_MS) pacer.lines.leave(this.waiter)
      },
    })
  }
}

/** Returns for how many such calls the limits beside the decisive one have tokens. */
function roomOf({ limits, decisive }: Decision): number {
  const others = limits.filter(status => status !== decisive && hasFigures(status) && status.cost > 0)
  return Math.min(...others.map(({ remaining, cost }) => Math.floor(remaining / cost)))
}

function hopeless({ blocked, overLimit, decisive, error }: Decision): string {
  if (blocked) return 'the caller is blocked'
  return overLimit ? `the call costs more than "${decisive?.name}" ever allows` : `the call fails closed: ${error?.message}`
}
