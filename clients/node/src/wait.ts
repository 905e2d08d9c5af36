// Lets a call wait for tokens: by a turn that the store books in a bucket, or else in a line.
// clients/README.md has the algorithm, which the Go and Python libraries share. It sleeps by the
// global timers and clock, so that a test's fake timers can move it on.
import { MAX_SLEEP_MS } from './alarm.js'
import { decide, type Decision, hasFigures, type Status } from './decision.js'
import { closedError, lacksCommand, type StoreError } from './error.js'
import { indexOf, inOrder, isPolicy, type Item, type LimitItem } from './limits.js'
import { Lines, type Waiter } from './lines.js'
import type { Parts } from './parts.js'
import { refillMs, type Rules } from './rules.js'
import { type Booking, TurnQueue } from './turns.js'

/** How often a long wait is tried again, since a refund, a reset or a new plan can end it early. */
const RETRY_INTERVAL_MS = 1000
/** How long CL.PSCHEDULE is not tried if the store lacks it. */
const RETRY_COMMAND_MS = 10_000
/** The bounds of the store's time for one try. */
const MIN_TRY_MS = 100
const MAX_TRY_MS = 500

/** Says that waiting did not get a call allowed. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError'

  constructor(readonly decision: Decision, reason: string) {
    super(`cellserver: ${reason}`, decision.error && { cause: decision.error })
  }
}

/** @internal */
export interface WaitCall {
  id: string
  items: Item[]
  check(items: Item[], timeoutMs: number): Promise<Decision>
  timeoutMs: number
  signal: AbortSignal | undefined
}

/** @internal What the waiting calls of one Limiter share. */
export class Pacer {
  readonly lines = new Lines()
  closed = false
  readonly #waiters = new Set<Waiter>()
  readonly #turnQueues = new Map<string, TurnQueue>()
  readonly #parts: Parts
  readonly #rules: Rules
  /** Set if the application has chosen one. */
  readonly #timeoutMs: number | undefined
  #lackedAt = Infinity

  constructor(parts: Parts, rules: Rules, timeoutMs: number | undefined) {
    this.#parts = parts
    this.#rules = rules
    this.#timeoutMs = timeoutMs
  }

  get canBook(): boolean {
    return Math.abs(Date.now() - this.#lackedAt) >= RETRY_COMMAND_MS
  }

  /** Returns the store's time for one try. A call that is willing to wait can wait for the store too. */
  tryTimeoutMs(remainingMs: number): number {
    return this.#timeoutMs ?? Math.max(MIN_TRY_MS, Math.min(Math.floor(remainingMs / 2), MAX_TRY_MS))
  }

  /** If the signal aborts during a check that takes the tokens, the call is allowed. */
  async wait(call: WaitCall): Promise<Decision> {
    call.signal?.throwIfAborted()
    const waiting = new Waiting(this, call)
    this.#waiters.add(waiting.waiter)
    let left = 0
    try {
      const decision = await waiting.decide()
      left = waiting.leftInLine(decision)
      return decision
    } finally {
      this.#waiters.delete(waiting.waiter)
      this.lines.leave(waiting.waiter, left)
    }
  }

  /** Returns the queue of the bucket whose line has this name. */
  turnQueue(name: string, { rule }: LimitItem): TurnQueue {
    const queue = this.#turnQueues.get(name) ?? new TurnQueue(rule, () => this.#turnQueues.delete(name))
    this.#turnQueues.set(name, queue)
    return queue
  }

  async book(item: LimitItem, longestMs: number, timeoutMs: number, signal: AbortSignal | undefined): Promise<Booking> {
    const { store, log } = this.#parts
    try {
      return store && await this.#rules.schedule(store, item, longestMs, timeoutMs, signal)
    } catch (error) {
      if (!lacksCommand(error as StoreError)) return undefined
      this.#lackedAt = Date.now()
      log.once('schedule', 'waiting calls keep their order only within this process, since the store lacks CL.PSCHEDULE, '
        + `or its ACL user may not run it: ${(error as StoreError).message}`)
      return undefined
    }
  }

  /** Ends every wait. */
  close(): void {
    this.closed = true
    for (const waiter of this.#waiters) waiter.wake?.()
    for (const queue of this.#turnQueues.values()) queue.close()
  }
}

/** One call. */
class Waiting {
  readonly waiter: Waiter
  readonly #pacer: Pacer
  readonly #call: WaitCall
  /** Those of each limit's line. */
  readonly #names: string[]
  /** That of the line for calls with all these limits. */
  readonly #all: string
  readonly #costs: Map<string, number>
  /** Is asked first, since a cluster asks no other limit after a refusal. */
  #first: Item | undefined
  #retryAt = 0
  readonly #since = Date.now()

  constructor(pacer: Pacer, call: WaitCall) {
    const { items } = call
    this.#pacer = pacer
    this.#call = call
    this.#names = items.map(item => JSON.stringify([item.id, item.argument ?? [item.name, item.rule.text]]))
    this.#all = `all ${this.#names.join()}`
    const canPass = items.every(item => isPolicy(item) || (item.rule.count > 0 && item.cost <= item.rule.burst))
    this.#costs = new Map(canPass ? items.map((item, i) => [this.#names[i] as string, item.cost]) : [])
    if (canPass) this.#costs.set(this.#all, 1)
    this.waiter = pacer.lines.arrive(this.#costs, Date.now() + call.timeoutMs)
  }

  /** Returns a decision that allows the call, or rejects. */
  async decide(): Promise<Decision> {
    const { lines } = this.#pacer
    for (;;) {
      if (this.waiter.line) await this.#standInLine(this.waiter.line)
      const late = this.waiter.queued // so it asks once, out of order
      let decision = await this.#ask(new Map())
      let line: string | undefined
      if (this.#bucket(decision)) {
        if (!lines.book(this.#all, roomOf(decision))) line = this.#all
        else decision = await this.#takeTurns(decision).finally(() => { lines.unbook(this.#all) })
      }
      const { allowed, decisive, retryAfterMs } = decision
      if (allowed) return decision
      if (!decisive || retryAfterMs === 0) throw new RefusedError(decision, hopeless(decision))
      this.#call.signal?.throwIfAborted()
      this.#retryAt = Date.now() + retryAfterMs
      if (late || this.#retryAt > this.waiter.deadline) throw new RefusedError(decision, 'the call would have to wait for longer than timeoutMs')
      line ??= this.#lineOf(decisive)
      this.#first = this.#itemOf(decisive)
      lines.refused(this.waiter, line, this.#costs.get(line) ?? 1, decisive, this.#retryAt)
    }
  }

  /** Returns the tokens that the limit of its line has left. */
  leftInLine({ limits }: Decision): number {
    const own = limits.filter(status => this.#lineOf(status) === this.waiter.line?.name)
    return own.length > 0 ? Math.min(...own.map(status => status.remaining)) : 0
  }

  #itemOf(status: Status): Item | undefined {
    return this.#call.items[indexOf(status, this.#call.items)]
  }

  #lineOf(status: Status): string {
    return this.#names[indexOf(status, this.#call.items)] ?? this.#all
  }

  async #standInLine(line: NonNullable<Waiter['line']>): Promise<void> {
    const { waiter } = this
    while (waiter.queued && line.retryAt <= waiter.deadline && Date.now() < waiter.deadline) {
      await this.#sleep(waiter.deadline - Date.now(), line.refusal)
      this.#retryAt = 0 // those ahead have asked since its own refusal
    }
    if (!waiter.queued) await this.#sleep(Math.min(this.#retryAt - Date.now(), RETRY_INTERVAL_MS), line.refusal)
  }

  /** Sleeps until it is woken, for at most ms. It rejects if the signal aborts or the Limiter is closed. */
  async #sleep(ms: number, refusal: Status): Promise<void> {
    const { signal } = this.#call
    if (ms > 0 && !this.#pacer.closed && !signal?.aborted) {
      await new Promise<void>(resolve => {
        const end = () => {
          clearTimeout(timer)
          signal?.removeEventListener('abort', end)
          this.waiter.wake = undefined
          resolve()
        }
        const timer = ms < Infinity ? setTimeout(end, Math.min(ms, MAX_SLEEP_MS)) : undefined
        signal?.addEventListener('abort', end)
        this.waiter.wake = end
      })
    }
    this.#throwIfEnded(refusal)
  }

  #throwIfEnded(refusal: Status): void {
    const { id, signal } = this.#call
    signal?.throwIfAborted()
    if (this.#pacer.closed) throw new RefusedError(decide(id, [refusal], closedError()), 'the Limiter is closed')
  }

  /** Decides on the limits in which the call has had no turn. */
  async #ask(turns: Map<Item, Status>): Promise<Decision> {
    const { id, items } = this.#call
    const rest = items.filter(item => !turns.has(item)).sort((a, b) => Number(b === this.#first) - Number(a === this.#first))
    const decision = await this.#call.check(rest, this.#pacer.tryTimeoutMs(this.#longestMs))
    const limits = [...decision.limits, ...turns.values()]
    return inOrder(decision.allowed && turns.size > 0 ? decide(id, limits, decision.error) : { ...decision, limits }, items)
  }

  get #longestMs(): number {
    return Math.floor(Math.max(0, Math.min(this.waiter.deadline - Date.now(), MAX_SLEEP_MS)))
  }

  /** Returns the bucket to book a turn in: it has the longest wait. A spare turn may shorten that. */
  #bucket({ decisive, retryAfterMs }: Decision): LimitItem | undefined {
    if (decisive?.source !== 'store' || retryAfterMs === 0 || retryAfterMs > MAX_SLEEP_MS) return undefined
    if (!this.#pacer.canBook || this.#pacer.closed || this.#call.signal?.aborted) return undefined
    const item = this.#itemOf(decisive)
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
      if (outcome === 'cancelled') this.#throwIfEnded(status)
      if (outcome !== 'served') return { ...decision, retryAfterMs: waitMs }
      turns.set(item, { ...status, exceeded: false, remaining: 0, retryAfterMs: 0, resetAfterMs: refillMs(item.rule) })
      decision = await this.#ask(turns)
    }
    return decision
  }

  #awaitTurn(item: LimitItem, refusal: Status): ReturnType<TurnQueue['wait']> {
    const { signal } = this.#call
    const pacer = this.#pacer
    const name = this.#lineOf(refusal)
    return pacer.turnQueue(name, item).wait({
      arrival: this.waiter.arrival, cost: item.cost, signal,
      waitedMs: Date.now() - this.#since, longestMs: this.#longestMs, offeredMs: refusal.retryAfterMs,
      book: maxWaitMs => pacer.book(item, maxWaitMs, pacer.tryTimeoutMs(this.#longestMs), signal),
      expect: waitMs => {
        // In the line of another limit it keeps its place for a moment, so that it finds those tokens.
        const { line, queued } = this.waiter
        if (queued || line?.name === name || line?.name === this.#all || waitMs > RETRY_INTERVAL_MS) pacer.lines.leave(this.waiter)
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
