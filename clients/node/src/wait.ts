// Pacing. It sleeps by the global timers and clock, so that a test's fake timers can move it on.
import type { Decision } from './decision.js'
import { closedError } from './error.js'

/** The longest delay of a timer. */
const MAX_SLEEP_MS = 2 ** 31 - 1
/** How often a long wait is tried again, since a refund, a reset or a new plan can end it early. */
const RETRY_INTERVAL_MS = 1000

/** Says that waiting did not get a call allowed. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError'

  constructor(readonly decision: Decision, reason: string) {
    super(`cellserver: ${reason}`, decision.error && { cause: decision.error })
  }
}

interface Waiter {
  wake: (() => void) | undefined
}

/**
 * The calls that wait for the same tokens, in the order of their arrival. Only those that may pass
 * ask the store, so n of them do not make n calls for each token.
 */
class Line {
  readonly waiters = new Set<Waiter>()
  /** The latest refusal, and when its wait ends. */
  refusal: Decision
  retryAt = 0
  #timer: NodeJS.Timeout | undefined

  constructor(refusal: Decision) {
    this.refusal = refusal
  }

  refused(decision: Decision): void {
    this.refusal = decision
    this.retryAt = Date.now() + decision.retryAfterMs
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.wake(1)
    }, Math.min(decision.retryAfterMs, RETRY_INTERVAL_MS))
  }

  /** room is how many more calls the tokens were enough for. */
  leave(waiter: Waiter, room: number): void {
    this.waiters.delete(waiter)
    if (this.waiters.size === 0) clearTimeout(this.#timer)
    else if (room > 0 || !this.#timer) this.wake(Math.max(1, room))
  }

  /** Has the first n ask, counting those that are asking already. */
  wake(n: number): void {
    for (const waiter of this.waiters) {
      if (n-- <= 0) return
      waiter.wake?.()
    }
  }
}

export class Pacer {
  readonly #lines = new Map<string, Line>()
  #closed = false

  /**
   * Repeats a check until it is allowed. Calls with the same name must want the same tokens. If the
   * signal aborts during a check that takes them, the call is allowed.
   */
  async wait(name: string, check: () => Promise<Decision>, timeoutMs: number, signal?: AbortSignal): Promise<Decision> {
    const giveUpAt = Date.now() + timeoutMs
    const waiter: Waiter = { wake: undefined }
    let line = this.#lines.get(name)
    let room = 0
    try {
      signal?.throwIfAborted()
      for (let asks = !line || line.retryAt > giveUpAt; ; asks = true) {
        if (asks) {
          const decision = await check()
          if (decision.allowed) {
            room = Math.min(...decision.limits.map(({ remaining, cost }) => Math.floor(remaining / Math.max(cost, 1))))
            return decision
          }
          if (decision.retryAfterMs === 0) throw new RefusedError(decision, hopeless(decision))
          line = this.#lines.get(name) ?? new Line(decision)
          this.#lines.set(name, line)
          line.refused(decision)
        }
        if (line) await this.#sleep(line, waiter, giveUpAt, signal)
      }
    } finally {
      line?.leave(waiter, room)
      if (line?.waiters.size === 0 && this.#lines.get(name) === line) this.#lines.delete(name)
    }
  }

  /** Ends every wait. */
  close(): void {
    this.#closed = true
    for (const line of this.#lines.values()) line.wake(Infinity)
  }

  async #sleep(line: Line, waiter: Waiter, giveUpAt: number, signal: AbortSignal | undefined): Promise<void> {
    const tooLong = () => new RefusedError(line.refusal, 'the call would have to wait for longer than timeoutMs')
    signal?.throwIfAborted()
    if (line.retryAt > giveUpAt) throw tooLong()
    line.waiters.add(waiter)
    const woken = this.#closed || await new Promise<boolean>(resolve => {
      const end = (result: boolean) => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', abort)
        waiter.wake = undefined
        resolve(result)
      }
      const abort = () => { end(false) }
      const left = giveUpAt - Date.now()
      const timer = left <= MAX_SLEEP_MS ? setTimeout(abort, left) : undefined
      signal?.addEventListener('abort', abort)
      waiter.wake = () => { end(true) }
    })
    signal?.throwIfAborted()
    if (this.#closed) throw new RefusedError({ ...line.refusal, error: closedError() }, 'the Limiter is closed')
    if (!woken) throw tooLong()
  }
}

function hopeless({ blocked, overLimit, decisive, error }: Decision): string {
  if (blocked) return 'the caller is blocked'
  return overLimit ? `the call costs more than "${decisive?.name}" ever allows` : `the call fails closed: ${error?.message}`
}
