import type { StoreError } from './error.js'

// A count alone would let one short pause, which times out all calls in flight, open the breaker.
const TRIP_FAILURES = 3
const TRIP_SPAN_MS = 100
const PROBE_INTERVAL_MS = 250
/** That of calls which would wait for longer than usual, on a server that hangs. */
const LONG_PROBE_INTERVAL_MS = 1000

/**
 * Keeps calls from waiting for a server that does not answer. Error replies do not open it: they
 * cost no wait, and may concern one key or policy alone. Times are those of performance.now().
 */
export class Breaker {
  /** Set while the breaker is open. */
  cause: StoreError | undefined
  #failures = 0
  #firstFailureAt = 0
  #triedAt = 0

  /** Reports whether a call may go ahead: always if closed, and otherwise as an occasional probe. */
  admits(now: number, waitsLong: boolean): boolean {
    if (!this.cause) return true
    const intervalMs = waitsLong && this.cause.code === 'TIMEOUT' ? LONG_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS
    if (now < this.#triedAt + intervalMs) return false
    this.#triedAt = now
    return true
  }

  /** overdueMs is how long ago the call would have failed with the usual timeout. */
  failed(now: number, cause: StoreError, overdueMs = 0): void {
    if (this.#failures++ === 0) this.#firstFailureAt = now - overdueMs
    const tripped = this.#failures >= TRIP_FAILURES && now - this.#firstFailureAt >= TRIP_SPAN_MS
    if (tripped && !this.cause) this.open(now, cause)
  }

  open(now: number, cause: StoreError): void {
    this.cause = cause
    this.#triedAt = now
  }

  close(): void {
    this.cause = undefined
    this.#failures = 0
  }
}
