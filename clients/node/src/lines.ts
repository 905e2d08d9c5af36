// Has one process serve its waiting calls in the order of their arrival.
//
// A limit has a line while calls that it has refused are waiting. A new call with that limit joins the
// line without asking the store, so cheap calls cannot starve an expensive one. A call stands in one
// line at a time, and so holds up only those that need the limit which it is waiting for.
import { insert } from './arrivals.js'
import type { Status } from './decision.js'

/** A longer pause is told to those who cannot wait for so long. */
const NOTICE_MS = 250

interface Line {
  name: string
  /** The latest refusal, and when its wait ends. */
  refusal: Status
  retryAt: number
  /** In the order of their arrival. */
  queue: Waiter[]
  /** How many have left the queue to ask the store. */
  called: number
  /** Its calls may all take turns. */
  released?: boolean
}

export interface Waiter {
  readonly arrival: number
  readonly deadline: number
  line?: Line | undefined
  /** In that line's limit. */
  cost: number
  queued: boolean
  /** Ends its sleep. */
  wake?: (() => void) | undefined
}

export class Lines {
  readonly #lines = new Map<string, Line>()
  /** How many calls hold a turn in a bucket, by the name of all their limits. */
  readonly #booked = new Map<string, number>()
  #arrivals = 0

  /** Returns a call that must leave in the end. It joins a line that one of its limits has. */
  arrive(costs: Map<string, number>, deadline: number): Waiter {
    const waiter = { arrival: this.#arrivals++, deadline, cost: 0, queued: false }
    for (const [name, cost] of costs) {
      const line = this.#lines.get(name)
      if (line && !waiter.queued) join(waiter, line, cost)
    }
    return waiter
  }

  /** Puts it into the line of the limit that has refused it, ahead of later arrivals. */
  refused(waiter: Waiter, name: string, cost: number, refusal: Status, retryAt: number): void {
    const former = detach(waiter)
    if (former && former.name !== name) this.#advance(former, 0)
    const line = this.#lines.get(name) ?? { name, refusal, retryAt, queue: [], called: 0 }
    this.#lines.set(name, line)
    join(waiter, line, cost)
    if (line.called === 0) {
      line.refusal = refusal
      line.retryAt = retryAt
      if (retryAt > Date.now() + NOTICE_MS) for (const other of line.queue) if (other.deadline < retryAt) other.wake?.()
    }
    this.#advance(line, 0)
  }

  /** Takes it out of its line, whose limit has so many tokens left. */
  leave(waiter: Waiter, tokens = 0): void {
    const line = detach(waiter)
    if (line) this.#advance(line, tokens)
  }

  /** Counts a call that takes a turn in a bucket, if its other limits have room for it. */
  book(name: string, room: number): boolean {
    const booked = this.#booked.get(name) ?? 0
    if (booked >= Math.max(room, 1) && !this.#lines.get(name)?.released) return false
    this.#booked.set(name, booked + 1)
    return true
  }

  unbook(name: string): void {
    const booked = (this.#booked.get(name) ?? 0) - 1
    if (booked > 0) this.#booked.set(name, booked)
    else this.#booked.delete(name)
  }

  /**
   * Lets all calls in a line take turns, whatever the room. It is for when one that held a turn is
   * cancelled: that turn would find nobody while they stand here.
   */
  release(name: string): void {
    const line = this.#lines.get(name)
    if (!line) return
    line.released = true
    for (const waiter of line.queue.splice(0)) {
      line.called++
      waiter.queued = false
      waiter.wake?.()
    }
  }

  /** Once none is asking, calls the first, and with it all for whom the tokens suffice. */
  #advance(line: Line, tokens: number): void {
    if (line.called > 0) return
    for (const waiter of line.queue) {
      tokens -= waiter.cost
      if (tokens < 0 && line.called > 0) break
      line.called++
      waiter.queued = false
      waiter.wake?.()
    }
    line.queue.splice(0, line.called)
    if (line.called === 0) this.#lines.delete(line.name)
  }
}

function join(waiter: Waiter, line: Line, cost: number): void {
  insert(line.queue, waiter)
  waiter.line = line
  waiter.cost = cost
  waiter.queued = true
}

function detach(waiter: Waiter): Line | undefined {
  const { line, queued } = waiter
  if (line && queued) line.queue.splice(line.queue.indexOf(waiter), 1)
  else if (line) line.called--
  waiter.line = undefined
  waiter.queued = false
  return line
}
