import { lacksCommand, type StoreError } from './error.js'
import type { LimitItem } from './limits.js'
import { Lines, type Waiter } from './lines.js'
import type { Parts } from './parts.js'
import type { Rules } from './rules.js'
import { type Booking, TurnQueue } from './turns.js'

/** How long CL.PSCHEDULE is not tried if the store lacks it. */
const RETRY_COMMAND_MS = 10_000
/** The bounds of the store's time for one try. */
const MIN_TRY_MS = 100
const MAX_TRY_MS = 500

/** What the waiting calls of one Limiter share. */
export class Pacer {
  readonly lines = new Lines()
  closed = false
  readonly waiters = new Set<Waiter>()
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
    for (const waiter of this.waiters) waiter.wake?.()
    for (const queue of this.#turnQueues.values()) queue.close()
  }
}
