// Sends plain charges and refunds, each at most once. One that certainly has not reached the store
// is kept. Times are Unix milliseconds.
import type { Backlog, Debt, Delivery } from './backlog.js'
import { Rejection, StoreError, Unanswered } from './error.js'

/** Bounds the parts of different ages that are kept for one key. */
const MAX_PARTS = 8
/** Tokens that were used within this time are one part. */
const SAME_TIME_MS = 1000

/** Tokens that were used at one time. They are a refund if negative. */
interface Part {
  tokens: number
  at: number
}

/** Tokens for one stored key, or for one identity in a policy. */
export interface Charge extends Part {
  /** That of the limit or policy. */
  name: string
  /** The key, or the identity with its policy. */
  account: string
  /** Charges of one account are kept together if this is the same, so it names their plan and window. */
  group: string
  /** The most tokens that one command can have. */
  most: number
  /** Whether tokens of different ages count differently, so that they must be kept apart. */
  agesApart: boolean
  /** Whether left only guesses, so that the tokens which it gives up could still count. */
  guesses?: boolean
  /** Returns the tokens that still count. */
  left(tokens: number, at: number, now: number): number
  send(tokens: number, agoMs: number, delivery: Delivery): Promise<unknown>
}

/** Resolves to the store's reply. If it rejects, the charge is kept, or reported as dropped. */
export function sendCharge(backlog: Backlog, charge: Charge, agoMs: number, timeoutMs: number): Promise<unknown> {
  const debt = new Charges(backlog, charge)
  const failed = (error: StoreError) => {
    // It cannot be sent again, so only its late reply can tell whether it is lost.
    if (error instanceof Unanswered) backlog.await(debt, error.late(), failed)
    else if (error instanceof Rejection) debt.drop(error)
    else keepCharge(backlog, charge)
  }
  const reply = charge.send(charge.tokens, agoMs, { timeoutMs, probes: 'never' })
  backlog.await(debt, reply, failed)
  return reply
}

export function keepCharge(backlog: Backlog, charge: Charge): void {
  if (charge.tokens === 0) return
  const id = `charges ${charge.account} ${charge.group}`
  const kept = backlog.get(id)
  if (kept instanceof Charges) kept.add(charge)
  else backlog.keep(id, new Charges(backlog, charge))
}

/** The charges of one account and group. */
class Charges implements Debt {
  readonly #backlog: Backlog
  #latest: Charge
  /** The oldest comes first. */
  #parts: Part[]

  constructor(backlog: Backlog, charge: Charge) {
    this.#backlog = backlog
    this.#latest = charge
    this.#parts = [{ tokens: charge.tokens, at: charge.at }]
  }

  add(charge: Charge): void {
    this.prune(Date.now())
    this.#latest = charge
    const parts = this.#parts
    parts.splice(parts.findLastIndex(({ at }) => at <= charge.at) + 1, 0, { tokens: charge.tokens, at: charge.at })
    if (parts.length > 1) this.#mergeClosest(parts.length > (charge.agesApart ? MAX_PARTS : 1))
  }

  probe(delivery: Delivery): Promise<unknown> {
    return this.#latest.send(0, 0, delivery)
  }

  prune(now: number): boolean {
    const charge = this.#latest
    const parts = this.#parts
    this.#parts = parts.filter(({ tokens, at }) => charge.left(tokens, at, now) !== 0)
    for (const { tokens } of parts.filter(part => !this.#parts.includes(part))) {
      // A refund that comes too late costs the caller nothing, so it does not count as dropped.
      if (tokens < 0 && !charge.guesses) continue
      const reason = charge.guesses ? 'the store was not back within a day' : 'they ceased to count before the store was back'
      this.#backlog.report(charge.name, tokens, new StoreError('EXPIRED', reason))
    }
    return this.#parts.length > 0
  }

  /** The parts go in order, so that a refund finds the charge before it. */
  send(timeoutMs: number): Promise<unknown> {
    const now = Date.now()
    return Promise.all(this.#parts.map(part => {
      const due = this.#due(part, now)
      return sendCharge(this.#backlog, { ...this.#latest, ...due }, Math.max(0, now - due.at), timeoutMs)
    }))
  }

  forget(account: string): boolean {
    return account !== this.#latest.account
  }

  drop(cause: StoreError): void {
    this.#backlog.report(this.#latest.name, this.#parts.reduce((sum, part) => sum + part.tokens, 0), cause)
  }

  /** Returns what is left of a part. What a bucket has not yet regained counts from now. */
  #due(part: Part, now: number): Part {
    const tokens = this.#latest.left(part.tokens, part.at, now)
    return tokens === part.tokens ? part : { tokens, at: now }
  }

  /**
   * Adds up two neighbours, if they were used at the same time or if it must. The sum has the age
   * of the older, so this chooses the pair in which the newer ages by the smallest share.
   */
  #mergeClosest(must: boolean): void {
    const now = Date.now()
    const parts = this.#parts
    const shares = parts.slice(1).map(({ at }, i) => {
      const gap = at - (parts[i] as Part).at
      return gap <= SAME_TIME_MS ? 0 : gap / Math.max(1, now - at)
    })
    const least = Math.min(...shares)
    if (least > 0 && !must) return
    const i = shares.indexOf(least)
    const older = this.#due(parts[i] as Part, now)
    const { most } = this.#latest
    const tokens = Math.max(-most, Math.min(older.tokens + (parts[i + 1] as Part).tokens, most))
    parts.splice(i, 2, { tokens, at: older.at })
  }
}
