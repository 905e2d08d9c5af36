import type { StoreError } from './error.js'

// A count alone would let one short pause, which times out all calls in flight, open the breaker.
const TRIP_FAILURES = 3
const TRIP_SPAN_MS = 100
const PROBE_INTERVAL_MS = 250

/**
 * Keeps calls from waiting for a server that does not answer. Error replies do not open it: they
 * cost no wait, and may concern one key or policy alone. Times are those of performance.now().
 */
export class Breaker {
  /** Set while the breaker is open. */
  cause: StoreError | undefined
  #failures = 0
  #firstFailureAt = 0
  #nextProbeAt = 0

  /** Reports whether a call may go ahead: always if closed, and otherwise as an occasional probe. */
  admits(now: number): boolean {
    if (!this.cause) return true
    if (now < this.#nextProbeAt) return false
    this.#nextProbeAt = now + PROBE_INTERVAL_MS
    return true
  }

  failed(now: number, cause: StoreError): void {
    if (this.#failures++ === 0) this.#firstFailureAt = now
    const tripped = this.#failures >= TRIP_FAILURES && now - this.#firstFailureAt >= TRIP_SPAN_MS
    if (tripped && !this.cause) this.open(now, cause)
  }

  open(now: number, cause: StoreError): void {
    this.cause = cause
    this.#nextProbeAt = now + PROBE_INTERVAL_MS
  }

  close(): void {
    this.cause = undefined
    this.#failures = 0
  }
}
