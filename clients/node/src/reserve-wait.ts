// Lets a reservation wait: for tokens as a call of wait does that books no turn, and for places in a
// line of another kind. It holds nothing while it waits.
import { decide, type Decision, type Status } from './decision.js'
import { indexOf } from './limits.js'
import { PLACE_RETRY_MS } from './local.js'
import type { Pacer } from './pacer.js'
import type { PlaceLines, PlaceWaiter } from './place-lines.js'
import { RefusedError } from './refused.js'
import { cancel, type Reservation } from './reservation.js'
import { limitsPlaces } from './rule.js'
import { type LineCall, WaitingCall } from './waiting-call.js'

export interface ReserveCall extends LineCall {
  /** That of each item. */
  accounts: string[]
  /** Tries once. */
  reserve(timeoutMs: number): Promise<Reservation>
  /** Returns a reservation for a refusal. */
  refuse(decision: Decision): Promise<Reservation>
}

/** Rejects as soon as the signal aborts. A reply that is on its way is still read, and given back. */
export function reserveWaiting(pacer: Pacer, places: PlaceLines, call: ReserveCall): Promise<Reservation> {
  const { signal } = call
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = () => { reject(signal?.reason as Error) }
    signal?.addEventListener('abort', abort)
    void new WaitingReservation(pacer, places, call).run()
      .then(reservation => (signal?.aborted ? cancel(reservation) : resolve(reservation)), reject)
      .finally(() => signal?.removeEventListener('abort', abort))
  })
}

class WaitingReservation extends WaitingCall<ReserveCall> {
  readonly #places: PlaceLines
  readonly #forPlace: PlaceWaiter
  /** The latest one for want of a place. */
  #refusal: Decision | undefined

  constructor(pacer: Pacer, places: PlaceLines, call: ReserveCall) {
    super(pacer, call)
    this.#places = places
    this.#forPlace = { arrival: this.waiter.arrival, since: this.since, timeoutMs: call.timeoutMs, wake: () => this.waiter.wake?.() }
  }

  async run(): Promise<Reservation> {
    let reservation: Reservation | undefined
    try {
      return (reservation = await this.#reserve())
    } catch (error) {
      if (error instanceof RefusedError) return this.call.refuse(error.decision) // the Limiter is closed
      throw error
    } finally {
      this.#places.leave(this.#forPlace)
      this.leave(reservation?.decision)
    }
  }

  async #reserve(): Promise<Reservation> {
    const { call, pacer, waiter } = this
    for (;;) {
      if (waiter.line) await this.standInLine(waiter.line)
      const late = waiter.queued // so it asks once, out of order
      const timedOut = this.canPass && call.timeoutMs > 0 && await this.#awaitPlace()
      if (timedOut) return call.refuse(timedOut)
      call.signal?.throwIfAborted()
      const reservation = await call.reserve(pacer.tryTimeoutMs(this.longestMs))
      const { decision } = reservation
      const { allowed, decisive, retryAfterMs } = decision
      if (call.signal?.aborted) {
        void cancel(reservation) // before the next in line asks
        return reservation
      }
      if (allowed) this.#places.granted(this.#forPlace, decision, this.#placesOf(decision))
      if (allowed || !decisive || retryAfterMs === 0) return reservation
      if (limitsPlaces(decisive.rule)) {
        this.#refusal = decision
        this.#places.refused(this.#forPlace, this.#accountOf(decisive), decisive)
        pacer.lines.leave(waiter)
        if (this.longestMs === 0) return reservation
      } else {
        this.#places.leave(this.#forPlace)
        if (late || !this.joinLine(this.lineOf(decisive), decisive, retryAfterMs)) return reservation
      }
    }
  }

  /** Returns when it is time to ask for a place, or at the deadline with a refusal. */
  async #awaitPlace(): Promise<Decision | undefined> {
    const place = this.#forPlace
    this.#places.stand(place, this.call.accounts)
    while (place.line && !place.asking) {
      this.pacer.lines.leave(this.waiter) // it must not hold up calls that need only its tokens
      const full = { ...place.line.status, exceeded: true, remaining: 0, retryAfterMs: PLACE_RETRY_MS }
      if (this.longestMs === 0) return this.#refusal ?? decide(this.call.id, [full])
      await this.sleep(this.longestMs, full)
    }
    return undefined
  }

  #accountOf(status: Status): string {
    return this.call.accounts[indexOf(status, this.call.items)] as string
  }

  /** Returns each policy's limit with the fewest places left. */
  #placesOf({ limits }: Decision): Map<string, Status> {
    const places = limits.filter(status => limitsPlaces(status.rule)).sort((a, b) => b.remaining - a.remaining)
    return new Map(places.map(status => [this.#accountOf(status), status]))
  }
}
