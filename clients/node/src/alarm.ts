/** The longest delay of a timer. */
export const MAX_SLEEP_MS = 2 ** 31 - 1

/** The clock and the one timer of a queue. It uses the globals, so that fake timers can move it on. */
export class Alarm {
  readonly #ring: () => void
  #now = -Infinity
  #dueAt = Infinity
  #timer: NodeJS.Timeout | undefined

  constructor(ring: () => void) {
    this.#ring = ring
  }

  /** If Date is set back, or frozen by a test, this time goes on by the timers that have fired. */
  now(): number {
    return (this.#now = Math.max(this.#now, Date.now()))
  }

  /** Replaces the time at which it rings. Infinity is never. */
  set(dueAt: number, keepsProcessAlive: boolean): void {
    if (dueAt !== this.#dueAt) {
      clearTimeout(this.#timer)
      this.#dueAt = dueAt
      this.#timer = dueAt < Infinity ? this.#start() : undefined
    }
    // A fake timer may be a plain number.
    if (keepsProcessAlive) this.#timer?.ref?.()
    else this.#timer?.unref?.()
  }

  #start(): NodeJS.Timeout {
    const now = this.now()
    const delayMs = Math.max(0, Math.min(Math.ceil(this.#dueAt - now), MAX_SLEEP_MS))
    return setTimeout(() => {
      this.#now = Math.max(this.#now, now + delayMs)
      this.#dueAt = Infinity
      this.#timer = undefined
      this.#ring()
    }, delayMs)
  }
}
