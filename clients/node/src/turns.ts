// Books turns in one bucket for the waiting calls of this process, so that a call which is cancelled
// costs the others as little as possible. The store cannot take a turn back, so the process books
// only a little ahead, and hands the turns of cancelled calls on.
//
// limiter/internal/turns/doc.go has the rules. Here a call needs no probe, since it comes from a
// check that the bucket has refused.
import { Alarm, MAX_SLEEP_MS } from './alarm.js'
import { insert, remove } from './arrivals.js'
import type { Rule } from './rule.js'

/** How much of a bucket's time a process may hold before it stops booking. */
const BOOK_AHEAD_MS = 250
/** How long a process expects cancellations after the last, once it has lost tokens. */
const CAUTION_MS = 60_000
/** If the store offers a turn so much earlier than one that it has granted, the bucket was reset. */
const RESET_MARGIN_MS = 1000
/** Bounds the search for a call that spare tokens suffice for, or that will stay. */
const MAX_SKIPPED = 100

/** The store's reply, or undefined after a failure. */
export type Booking = [refused: number, waitMs: number] | undefined

export interface TurnCall {
  arrival: number
  cost: number
  /** How long it has waited, and how much longer it may. The latter is at most MAX_SLEEP_MS. */
  waitedMs: number
  longestMs: number
  /** The wait in the bucket's refusal. */
  offeredMs: number
  /** It has not aborted yet. */
  signal: AbortSignal | undefined
  /** Asks for a turn within maxWaitMs. It never rejects, and no later booking overtakes it. */
  book(maxWaitMs: number): Promise<Booking>
  /** Is told how long the call is likely to wait. */
  expect(waitMs: number): void
}

/** A late call cannot pass in time. One that has failed must wait in another way. */
type Outcome = 'served' | 'late' | 'cancelled' | 'failed'

interface Waiter {
  readonly call: TurnCall
  readonly arrival: number
  readonly since: number
  readonly deadline: number
  /** The last turn that the store has named. */
  offeredAt: number
  expectedAt: number
  /** Set while it is one of the holders. */
  turn: Turn | undefined
  end(outcome: Outcome): void
}

/** It exists from when its booking is sent, so that it can become spare before the reply. */
interface Turn {
  /** It is Infinity until the reply. */
  at: number
  /** The same without the round trip. Until the reply, the latest time that was asked for. */
  promisedAt: number
  tokens: number
  /** As which it counts in booked and spare: its tokens, or 0 after a reset. */
  weight: number
  /** It is spare without one. */
  holder: Waiter | undefined
}

export class TurnQueue {
  readonly #rule: Rule
  readonly #onIdle: () => void
  readonly #alarm = new Alarm(() => { this.#advance() })
  readonly #holders: Waiter[] = []
  readonly #unbooked: Waiter[] = []
  /** Those that are granted and yet to come, by time. */
  readonly #turns: Turn[] = []
  /** Spare turns that have come. */
  #leftOver: Turn[] = []
  /** Of the unbooked calls; of all turns to come; and of those that have no reply yet, or no holder. */
  readonly #tokens = { wanted: 0, booked: 0, inFlight: 0, spare: 0 }
  /** By all processes, as of the latest reply. */
  #bookedUntil = -Infinity
  /** When the queue was last empty, became cautious or got a turn in time. */
  #stuckSince = -Infinity
  #cancelledAfterMs = 0
  #cautiousUntil = -Infinity

  /** onIdle is called when the queue has nothing left to remember. */
  constructor(rule: Rule, onIdle: () => void) {
    this.#rule = rule
    this.#onIdle = onIdle
  }

  /** Unless the call is served, waitMs is how much longer it would have had to wait. */
  wait(call: TurnCall): Promise<{ outcome: Outcome; waitMs: number }> {
    return new Promise(resolve => {
      const now = this.#alarm.now()
      const abort = () => { this.#giveUp(waiter, 'cancelled') }
      const timer = setTimeout(() => {
        // A turn that the store has granted in time is not lost to the round trip.
        if (!waiter.turn || waiter.turn.promisedAt > waiter.deadline) this.#giveUp(waiter, 'late')
      }, call.longestMs)
      const waiter: Waiter = {
        call, arrival: call.arrival, since: now - call.waitedMs, deadline: now + call.longestMs,
        offeredAt: now, expectedAt: now, turn: undefined,
        end: outcome => {
          clearTimeout(timer)
          call.signal?.removeEventListener('abort', abort)
          const at = outcome === 'failed' ? waiter.offeredAt : waiter.expectedAt
          resolve({ outcome, waitMs: Math.max(1, Math.ceil(at - this.#alarm.now())) })
        },
      }
      call.signal?.addEventListener('abort', abort)
      if (this.#isEmpty) this.#stuckSince = now
      this.#bookedUntil = now + call.offeredMs - this.#timeFor(call.cost)
      this.#noteOffer(waiter, now + call.offeredMs, this.#tokens.wanted + this.#tokens.inFlight)
      this.#enqueue(waiter)
      this.#advance()
    })
  }

  /** Cancels every call. */
  close(): void {
    for (const waiter of [...this.#holders, ...this.#unbooked]) this.#end(waiter, 'cancelled')
    this.#alarm.set(Infinity, false)
  }

  get #isEmpty(): boolean {
    return this.#holders.length + this.#unbooked.length === 0
  }

  #timeFor(tokens: number): number {
    return (tokens * this.#rule.periodMs) / this.#rule.count
  }

  /** ahead are the tokens of earlier calls that the offer does not account for. */
  #noteOffer(waiter: Waiter, at: number, ahead: number): void {
    // Turns from before a reset must not hold up new bookings.
    const firstOutdated = this.#turns.findLastIndex(turn => turn.at <= at + RESET_MARGIN_MS) + 1
    for (const turn of this.#turns.slice(firstOutdated)) this.#discount(turn)
    waiter.offeredAt = at
    waiter.expectedAt = at + this.#timeFor(ahead - this.#tokens.spare)
    waiter.call.expect(waiter.expectedAt - this.#alarm.now())
  }

  #enqueue(waiter: Waiter): void {
    if (waiter.expectedAt > waiter.deadline || this.#alarm.now() >= waiter.deadline) {
      waiter.end('late')
      return
    }
    insert(this.#unbooked, waiter)
    this.#tokens.wanted += waiter.call.cost
  }

  /** Takes a call out of its list. Its turn becomes spare. */
  #detach(waiter: Waiter): void {
    const { turn } = waiter
    remove(turn ? this.#holders : this.#unbooked, waiter)
    if (turn) {
      this.#tokens.spare += turn.weight
      turn.holder = waiter.turn = undefined
    } else {
      this.#tokens.wanted -= waiter.call.cost
    }
  }

  #end(waiter: Waiter, outcome: Outcome): void {
    this.#detach(waiter)
    waiter.end(outcome)
  }

  #giveUp(waiter: Waiter, outcome: Outcome): void {
    const now = this.#alarm.now()
    this.#cancelledAfterMs = now - waiter.since
    if (now < this.#cautiousUntil) this.#cautiousUntil = now + CAUTION_MS
    this.#end(waiter, outcome)
    this.#advance()
  }

  #discount(turn: Turn): void {
    if (!turn.holder) this.#tokens.spare -= turn.weight
    this.#tokens.booked -= turn.weight
    turn.weight = 0
  }

  /** Serves the turns that have come, books further ones, and sets the alarm for what is due next. */
  #advance(): void {
    const now = this.#alarm.now()
    for (let turn = this.#turns[0]; turn && turn.at <= now; turn = this.#turns[0]) {
      this.#turns.shift()
      this.#discount(turn)
      if (turn.holder) this.#end(turn.holder, 'served')
      else if (this.#isEmpty) this.#noteLoss(now)
      else this.#handOn(turn, now)
    }
    let next = Math.min(this.#bookAhead(now), this.#turns[0]?.at ?? Infinity)
    if (next === Infinity && this.#isEmpty && this.#tokens.inFlight === 0) {
      if (this.#cautiousUntil > now) next = this.#cautiousUntil
      else this.#onIdle()
    }
    this.#alarm.set(next, !this.#isEmpty)
  }

  /** Gives a spare turn that has come, and what is left of earlier ones, to the first calls that fit. */
  #handOn(spare: Turn, now: number): void {
    // Tokens last until the bucket would have overflowed with them.
    const lasts = ({ at, tokens }: Turn) => tokens > 0 && now <= at + this.#timeFor(this.#rule.burst - tokens)
    this.#leftOver = [...this.#leftOver.filter(lasts), spare]
    const tokens = this.#leftOver.reduce((sum, turn) => sum + turn.tokens, 0)
    let used = 0
    for (const list of [this.#holders, this.#unbooked]) {
      for (let i = 0; i < Math.min(list.length, MAX_SKIPPED) && used < tokens;) {
        const waiter = list[i] as Waiter
        if (used + waiter.call.cost > tokens) {
          i++
          continue
        }
        used += waiter.call.cost
        this.#end(waiter, 'served')
      }
    }
    for (const turn of this.#leftOver) {
      const part = Math.min(turn.tokens, used)
      turn.tokens -= part
      used -= part
    }
    if (spare.tokens > 0) this.#noteLoss(now)
  }

  /** Makes the process cautious, since spare tokens have found no call. */
  #noteLoss(now: number): void {
    if (now >= this.#cautiousUntil) this.#stuckSince = now
    this.#cautiousUntil = now + CAUTION_MS
  }

  /** Books for the calls that may. If only time keeps the next from that, it returns when. */
  #bookAhead(now: number): number {
    const tokens = this.#tokens
    while (tokens.wanted > tokens.spare && this.#timeFor(tokens.booked) < BOOK_AHEAD_MS) {
      const next = this.#nextToBook(now)
      if ('retryAt' in next) return next.retryAt
      const { waiter, goneAt } = next
      // The listeners of a signal that many calls share run one by one, and this call's is to come.
      if (waiter.call.signal?.aborted) break
      const latest = Math.min(goneAt, waiter.deadline + this.#timeFor(tokens.spare)) // spare turns will serve it before its own
      void this.#book(waiter, Math.max(0, Math.min(Math.floor(latest - now), MAX_SLEEP_MS)), now)
    }
    return Infinity
  }

  /** Chooses the first unbooked call, or while the process is cautious, the first that would stay until its turn. */
  #nextToBook(now: number): { waiter: Waiter; goneAt: number } | { retryAt: number } {
    const first = this.#unbooked[0]
    if (!first) return { retryAt: Infinity }
    const provenAt = Math.min(first.since + 2 * this.#cancelledAfterMs, this.#stuckSince + 10 * this.#cancelledAfterMs)
    if (now >= Math.min(this.#cautiousUntil, provenAt)) return { waiter: first, goneAt: Infinity }
    let retryAt = provenAt
    let equalCosts = true // so the first call's turn would fit this one
    for (const waiter of this.#unbooked.slice(-MAX_SKIPPED)) {
      equalCosts &&= waiter.call.cost === first.call.cost
      const at = this.#bookedUntil + this.#timeFor(waiter.call.cost)
      const goneAt = waiter.since + 0.9 * this.#cancelledAfterMs
      if (at <= Math.max(goneAt, now)) return { waiter: equalCosts ? first : waiter, goneAt }
      retryAt = Math.min(retryAt, at)
    }
    return { retryAt }
  }

  async #book(waiter: Waiter, maxWaitMs: number, sentAt: number): Promise<void> {
    const { cost } = waiter.call
    const turn: Turn = { at: Infinity, promisedAt: sentAt + maxWaitMs, tokens: cost, weight: cost, holder: waiter }
    this.#detach(waiter)
    waiter.turn = turn
    insert(this.#holders, waiter)
    this.#tokens.booked += cost
    this.#tokens.inFlight += cost
    const [refused, waitMs] = await waiter.call.book(maxWaitMs) ?? [1, 0]
    this.#tokens.inFlight -= cost
    turn.at = this.#alarm.now() + waitMs // counting from the reply makes a call late, and never early
    turn.promisedAt = sentAt + waitMs
    if (!refused) this.#granted(turn)
    else if (waitMs > maxWaitMs) this.#tooFar(turn)
    else this.#failed(turn)
    this.#advance()
  }

  #granted(turn: Turn): void {
    const now = this.#alarm.now()
    this.#bookedUntil = turn.at
    if (turn.at < now + this.#cancelledAfterMs) this.#stuckSince = now
    if (turn.holder) this.#noteOffer(turn.holder, turn.at, 0)
    this.#turns.splice(this.#turns.findLastIndex(other => other.at <= turn.at) + 1, 0, turn)
  }

  #tooFar(turn: Turn): void {
    const { holder } = turn
    this.#bookedUntil = turn.at - this.#timeFor(turn.tokens)
    this.#discount(turn)
    if (!holder) return
    this.#detach(holder)
    this.#noteOffer(holder, turn.at, 0)
    this.#enqueue(holder)
  }

  /** The calls behind it leave too, or each would wait for a timeout of its own. */
  #failed(turn: Turn): void {
    this.#discount(turn)
    if (turn.holder) this.#end(turn.holder, 'failed')
    for (const waiter of [...this.#unbooked]) this.#end(waiter, 'failed')
  }
}
