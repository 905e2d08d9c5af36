import { MAX_SLEEP_MS } from './alarm.js'
import { decide, type Decision, type Status } from './decision.js'
import { closedError } from './error.js'
import { indexOf, isPolicy, type Item } from './limits.js'
import type { Waiter } from './lines.js'
import type { Pacer } from './pacer.js'
import { RefusedError } from './refused.js'

/** How often a long wait is tried again, since a refund, a reset or a new plan can end it early. */
export const RETRY_INTERVAL_MS = 1000

export interface LineCall {
  id: string
  items: Item[]
  timeoutMs: number
  signal: AbortSignal | undefined
}

/** How a wait or a waiting reservation stands in the lines for tokens. It must leave in the end. */
export abstract class WaitingCall<Call extends LineCall> {
  protected readonly waiter: Waiter
  protected readonly pacer: Pacer
  protected readonly call: Call
  /** Those of each limit's line. */
  readonly #names: string[]
  /** That of the line for calls with all these limits. */
  protected readonly all: string
  /** It is false if a cost is more than its rule ever allows. Such a call joins no line. */
  protected readonly canPass: boolean
  readonly #costs: Map<string, number>
  #retryAt = 0
  protected readonly since = Date.now()

  constructor(pacer: Pacer, call: Call) {
    const { items } = call
    this.pacer = pacer
    this.call = call
    this.#names = items.map(item => JSON.stringify([item.id, item.argument ?? [item.name, item.rule.text]]))
    this.all = `all ${this.#names.join()}`
    this.canPass = items.every(item => isPolicy(item) || (item.rule.count > 0 && item.cost <= item.rule.burst))
    this.#costs = new Map(this.canPass ? items.map((item, i) => [this.#names[i] as string, item.cost]) : [])
    if (this.canPass) this.#costs.set(this.all, 1)
    this.waiter = pacer.lines.arrive(this.#costs, Date.now() + call.timeoutMs)
    pacer.waiters.add(this.waiter)
  }

  /** Ends the call. A decision that allows it tells for how many others there are tokens. */
  leave(decision: Decision | undefined): void {
    this.pacer.waiters.delete(this.waiter)
    this.pacer.lines.leave(this.waiter, decision?.allowed ? this.#leftInLine(decision) : 0)
  }

  /** Joins a line after a refusal. It reports false instead if the wait would outlast the deadline. */
  protected joinLine(name: string, refusal: Status, waitMs: number): boolean {
    this.#retryAt = Date.now() + waitMs
    if (this.#retryAt > this.waiter.deadline) return false
    this.pacer.lines.refused(this.waiter, name, this.#costs.get(name) ?? 1, refusal, this.#retryAt)
    return true
  }

  /** Returns the tokens that the limit of its line has left. */
  #leftInLine({ limits }: Decision): number {
    const own = limits.filter(status => this.lineOf(status) === this.waiter.line?.name)
    return own.length > 0 ? Math.min(...own.map(status => status.remaining)) : 0
  }

  protected itemOf(status: Status): Item | undefined {
    return this.call.items[indexOf(status, this.call.items)]
  }

  protected lineOf(status: Status): string {
    return this.#names[indexOf(status, this.call.items)] ?? this.all
  }

  protected async standInLine(line: NonNullable<Waiter['line']>): Promise<void> {
    const { waiter } = this
    while (waiter.queued && line.retryAt <= waiter.deadline && Date.now() < waiter.deadline) {
      await this.sleep(waiter.deadline - Date.now(), line.refusal)
      this.#retryAt = 0 // those ahead have asked since its own refusal
    }
    if (!waiter.queued) await this.sleep(Math.min(this.#retryAt - Date.now(), RETRY_INTERVAL_MS), line.refusal)
  }

  /** Sleeps until it is woken, for at most ms. It rejects if the signal aborts or the Limiter is closed. */
  protected async sleep(ms: number, refusal: Status): Promise<void> {
    const { signal } = this.call
    if (ms > 0 && !this.pacer.closed && !signal?.aborted) {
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
    this.throwIfEnded(refusal)
  }

  protected throwIfEnded(refusal: Status): void {
    const { id, signal } = this.call
    signal?.throwIfAborted()
    if (this.pacer.closed) throw new RefusedError(decide(id, [refusal], closedError()), 'the Limiter is closed')
  }

  protected get longestMs(): number {
    return Math.floor(Math.max(0, Math.min(this.waiter.deadline - Date.now(), MAX_SLEEP_MS)))
  }
}
