// Has the reservations of one process wait for places in the order of their arrival.
//
// The store tells nobody when a place is free. So the first call in a line asks at once when this
// process has freed one, and otherwise polls. By that alone a busy process would keep its places for
// ever, so it yields some now and then. limiter/internal/placeline/doc.go has the rules.
import { Alarm } from './alarm.js'
import { insert, remove } from './arrivals.js'
import type { Status } from './decision.js'

/** Stands in until a job of this process has ended. */
const GUESSED_JOB_MS = 400
/** The pause between polls has these bounds, and then varies by a quarter. */
const MIN_POLL_MS = 5
const MAX_POLL_MS = 5000
/** Those of a process that has no place. */
const POLLS_PER_JOB = 12
/** The same once half of the timeout is over, so that the oldest call mostly wins. */
const LATE_POLLS_PER_JOB = 48
/** Makes polls rarer while a line does not move. */
const POLLS_PER_WAIT = 256
/** Those of the first in line before its deadline, whatever the pauses. */
const MIN_TRIES = 4
/** A yield lasts for a job's time divided by this. */
const YIELD_DIVISOR = 8
const MAX_YIELD_MS = MAX_POLL_MS * 1.25
/** A process yields once in so many jobs' times. */
const YIELD_EVERY = 1.5
const MIN_YIELD_LAST_EVERY = 3
const MAX_YIELD_LAST_EVERY = 8
/** How long the line of a full limit is kept without a call, for a worker between two jobs. */
const IDLE_MS = 10_000

export interface PlaceWaiter {
  readonly arrival: number
  readonly since: number
  readonly timeoutMs: number
  /** Is called when it may ask the store. */
  wake(): void
  line?: PlaceLine | undefined
  /** Set once it has left the queue to ask, with the counts that its line had then. */
  asking?: { taken: number; freedPlainly: number } | undefined
}

/** A line's name is the account of a caller's policy. It exists once a reply has shown places there. */
export class PlaceLines {
  readonly #lines = new Map<string, PlaceLine>()

  get isEmpty(): boolean {
    return this.#lines.size === 0
  }

  /** Puts a call into the longest of these lines, unless it stands in one. */
  stand(waiter: PlaceWaiter, names: string[]): void {
    if (waiter.line) return
    const lines = names.flatMap(name => this.#lines.get(name) ?? [])
    lines.sort((a, b) => b.length - a.length)[0]?.arrive(waiter)
  }

  /** Puts it into the line of the limit that had no place, ahead of later arrivals. */
  refused(waiter: PlaceWaiter, name: string, status: Status): void {
    const line = this.#lineOf(name, status)
    if (waiter.line !== line) this.leave(waiter)
    line.refused(waiter, status)
  }

  /** Takes it out of its line, with the places that it has got. holder is as freed will get it. */
  granted(waiter: PlaceWaiter, holder: object, places: Map<string, Status>): void {
    const { line } = waiter
    line?.detach(waiter)
    for (const [name, status] of places) this.#lineOf(name, status).granted(waiter, holder, status)
    line?.advance()
  }

  leave(waiter: PlaceWaiter): void {
    const { line } = waiter
    line?.detach(waiter)
    line?.advance()
  }

  /** Is told of each place that this process gives back, also if its call did not wait. */
  freed(name: string, holder: object): void {
    this.#lines.get(name)?.freed(holder)
  }

  #lineOf(name: string, status: Status): PlaceLine {
    const line = this.#lines.get(name) ?? new PlaceLine(status, () => this.#lines.delete(name))
    this.#lines.set(name, line)
    return line
  }
}

/** What a process knows of one caller's places in one policy. */
class PlaceLine {
  /** That of the latest reply. */
  status: Status
  readonly #onIdle: () => void
  readonly #alarm = new Alarm(() => { this.advance() })
  readonly #queue: PlaceWaiter[] = []
  /** How many calls have left the queue to ask the store. */
  #asking = 0
  /** Since when, by holder. */
  readonly #held = new Map<object, number>()
  /** The places that it holds, or has freed and expects to get back. */
  #share = 0
  /** How many places were freed by reservations that had not waited. */
  #freedPlainly = 0
  /** A moving average. */
  #jobMs: number | undefined
  /** That of the latest call. */
  #timeoutMs = Infinity
  /** Whether other processes have had all places since the latest yield. */
  #contended = false
  #movedAt = this.#alarm.now()
  #askedAt = this.#movedAt
  #pollAt = -Infinity
  #idleSince: number | undefined
  /** The latest one. keep is how many places the process may have until its end. */
  #yield = { at: -Infinity, until: -Infinity, keep: 0 }

  constructor(status: Status, onIdle: () => void) {
    this.status = status
    this.#onIdle = onIdle
  }

  get length(): number {
    return this.#queue.length
  }

  arrive(waiter: PlaceWaiter): void {
    if (this.#queue.length + this.#asking === 0) { // nobody has been polling
      this.#pollAt = -Infinity
      this.#movedAt = this.#alarm.now()
    }
    this.#join(waiter)
  }

  refused(waiter: PlaceWaiter, status: Status): void {
    this.#contended ||= this.#held.size === 0 && !waiter.asking?.taken
    this.#noteReply(waiter, status)
    if (waiter.asking) { // a place that was freed since it asked is still to be had
      this.#share = Math.max(Math.min(this.#share, waiter.asking.taken), this.#held.size)
      if (waiter.asking.freedPlainly < this.#freedPlainly) this.#pollAt = -Infinity
      this.detach(waiter)
    }
    this.#join(waiter)
  }

  granted(waiter: PlaceWaiter, holder: object, status: Status): void {
    this.#movedAt = this.#alarm.now()
    this.#held.set(holder, this.#movedAt)
    this.#share = Math.max(this.#share, this.#held.size)
    this.#noteReply(waiter, status)
    this.advance()
  }

  freed(holder: object): void {
    const since = this.#held.get(holder)
    if (since === undefined) {
      this.#freedPlainly++
      this.#pollAt = -Infinity
    } else {
      this.#held.delete(holder)
      this.#endJob(since)
    }
    this.advance()
  }

  /** The line must advance afterwards. */
  detach(waiter: PlaceWaiter): void {
    if (waiter.asking) this.#asking--
    else remove(this.#queue, waiter)
    waiter.line = waiter.asking = undefined
  }

  /** Calls those who may ask now, and sets the alarm for what is due next. */
  advance(): void {
    const now = this.#alarm.now()
    let next = this.#callNext(now)
    if (this.#queue.length + this.#asking + this.#held.size > 0) this.#idleSince = undefined
    else if (this.#free === 0 && now < (this.#idleSince ??= now) + IDLE_MS) next = this.#idleSince + IDLE_MS
    else this.#onIdle()
    this.#alarm.set(next, this.#queue.length > 0)
  }

  get #free(): number {
    return this.status.source === 'fail_open' ? Infinity : this.status.remaining
  }

  #join(waiter: PlaceWaiter): void {
    waiter.line = this
    insert(this.#queue, waiter)
    this.advance()
  }

  /** Returns when the next call may ask, or Infinity if that does not depend on time. */
  #callNext(now: number): number {
    for (let waiter = this.#queue[0]; waiter; waiter = this.#queue[0]) {
      const taken = this.#held.size + this.#asking
      let due = now
      if (taken >= this.#share) {
        if (this.#asking >= Math.max(this.#free, 1)) break
        due = this.#pollAt
      }
      if (taken >= this.#yield.keep) due = Math.max(due, this.#yield.until)
      due = Math.min(due, Math.max(waiter.since, this.#askedAt) + Math.max(waiter.timeoutMs / MIN_TRIES, MIN_POLL_MS))
      if (due > now) return due
      this.#queue.shift()
      this.#askedAt = now
      this.#asking++
      waiter.asking = { taken, freedPlainly: this.#freedPlainly }
      waiter.wake()
    }
    return Infinity
  }

  #noteReply({ timeoutMs }: PlaceWaiter, status: Status): void {
    this.#timeoutMs = timeoutMs
    this.status = status
    if (this.#free > 0) return
    const now = this.#alarm.now()
    const polls = this.#jobMs && now - this.#movedAt > timeoutMs / 2 ? LATE_POLLS_PER_JOB : POLLS_PER_JOB
    const usualMs = (this.#jobMs ?? GUESSED_JOB_MS) / (this.#held.size === 0 ? polls : 1)
    const pauseMs = Math.min(Math.max(usualMs, (now - this.#movedAt) / POLLS_PER_WAIT, MIN_POLL_MS), MAX_POLL_MS)
    this.#pollAt = now + pauseMs * (0.75 + Math.random() / 2)
  }

  /** Notes how long a place was held, and yields if it is time. */
  #endJob(since: number): void {
    const now = this.#alarm.now()
    const tookMs = now - since
    const isFirst = this.#jobMs === undefined
    this.#jobMs ??= tookMs
    this.#jobMs += (tookMs - this.#jobMs) / 4
    const every = this.#jobsBetweenYields(this.#jobMs)
    if (isFirst && every === MAX_YIELD_LAST_EVERY) this.#yield.at = now
    const othersMayWait = this.status.source === 'store' && this.#free === 0
    if (!othersMayWait || now - this.#yield.at < every * this.#jobMs) return
    const until = now + Math.min(this.#jobMs / YIELD_DIVISOR, MAX_YIELD_MS)
    this.#yield = { at: now, until, keep: this.#share - Math.ceil(this.#share / 4) }
    this.#contended = false
  }

  #jobsBetweenYields(jobMs: number): number {
    if (this.#share !== 1) return YIELD_EVERY
    if (this.#contended) return 0
    // Two jobs are left for the one that is running when a yield is due, and as a margin.
    return Math.min(Math.max(this.#timeoutMs / Math.max(jobMs, 1) - 2, MIN_YIELD_LAST_EVERY), MAX_YIELD_LAST_EVERY)
  }
}
