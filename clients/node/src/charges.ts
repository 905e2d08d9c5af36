// Sends plain charges and refunds, each at most once. One that certainly has not reached the store
// is kept. Times are Unix milliseconds.
import type { Debt, Delivery } from './debts.js'
import { NoRoom, Rejection, rejectsArguments, ReplyLost, StoreError, Unanswered } from './error.js'
import { MAX_KEPT_USAGE, type Outbox } from './outbox.js'

/** Bounds the parts of different ages that are kept for one key. */
const MAX_PARTS = 16
/** Tokens that were used within this time are one part. */
const SAME_TIME_MS = 1000

/** Tokens that were used at one time. They are a refund if negative. */
interface Part {
  tokens: number
  at: number
  /** Of a sum, when the oldest of them were used. */
  since?: number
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
export function sendCharge(outbox: Outbox, charge: Charge, agoMs: number, timeoutMs: number): Promise<unknown> {
  const debt = new Charges(outbox, charge)
  const failed = (error: StoreError) => {
    // It cannot be sent again, so only its late reply can tell whether it is lost.
    if (error instanceof Unanswered) outbox.await(debt, error.late(), failed)
    else if (error instanceof Rejection) debt.drop(error)
    else keepCharge(outbox, charge, error)
  }
  // A full store would accept a refund, find nothing to give back, and get the whole charge later.
  const reply = charge.tokens < 0 && outbox.isRefused(idOf(charge))
    ? Promise.reject(new NoRoom('OOM', 'OOM the refund waits behind a charge for which the store had no memory'))
    : charge.send(charge.tokens, agoMs, { timeoutMs, probes: 'never', atMostOnce: true })
  outbox.await(debt, reply, failed)
  return reply
}

/**
 * Keeps the cost of a call that a failure mode has allowed, unless the store has counted it or may
 * have. error is that of the call's check.
 */
export function keepUncounted(outbox: Outbox, charge: Charge, error: StoreError): void {
  if (error instanceof Unanswered) {
    // The reply to every kind of check begins with 0 if it has taken the tokens.
    const counted = error.late().then(reply => {
      if ((reply as unknown[])[0] !== 0) throw new StoreError('TIMEOUT', 'the store has refused a call that has passed')
    })
    outbox.await(new Charges(outbox, charge), counted, cause => {
      if (cause instanceof ReplyLost) outbox.report(charge.name, charge.tokens, cause)
      else keepUncounted(outbox, charge, cause)
    })
    return
  }
  // A charge has other arguments than the check, but would meet any other rejection too.
  const isFinal = error instanceof Rejection && !rejectsArguments(error)
  // Any error but a StoreError comes from a reply that cannot be read, which may have allowed the call.
  if (error instanceof StoreError && !isFinal) keepCharge(outbox, charge, error, MAX_KEPT_USAGE)
}

/** cause is the error of the last attempt to send it, if there was one. */
export function keepCharge(outbox: Outbox, charge: Charge, cause?: StoreError, room?: number): void {
  if (charge.tokens === 0) return
  const id = idOf(charge)
  const kept = outbox.get(id, cause)
  if (kept instanceof Charges) kept.add(charge)
  else outbox.keep(id, new Charges(outbox, charge), cause, room)
}

function idOf({ account, group }: Charge): string {
  return `charges ${account} ${group}`
}

/** The charges of one account and group. */
class Charges implements Debt {
  readonly #outbox: Outbox
  #latest: Charge
  /** The oldest comes first. */
  #parts: Part[]

  constructor(outbox: Outbox, charge: Charge) {
    this.#outbox = outbox
    this.#latest = charge
    this.#parts = [{ tokens: charge.tokens, at: charge.at }]
  }

  get accounts(): string[] {
    return [this.#latest.account]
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
      this.#outbox.report(charge.name, tokens, new StoreError('EXPIRED', reason))
    }
    return this.#parts.length > 0
  }

  /** Refunds wait for the next batch, since they may be for the tokens of these charges. */
  send(timeoutMs: number): Promise<unknown> {
    const now = Date.now()
    const charges = this.#parts.filter(({ tokens }) => tokens > 0)
    const ready = charges.length > 0 ? charges : this.#parts
    for (const part of this.#parts) if (!ready.includes(part)) keepCharge(this.#outbox, { ...this.#latest, ...part })
    return Promise.all(ready.map(part => {
      const due = this.#due(part, now)
      return sendCharge(this.#outbox, { ...this.#latest, ...due }, Math.max(0, now - due.at), timeoutMs)
    }))
  }

  forget(account: string): boolean {
    return account !== this.#latest.account
  }

  drop(cause: StoreError): void {
    this.#outbox.report(this.#latest.name, this.#parts.reduce((sum, part) => sum + part.tokens, 0), cause)
  }

  /** Returns what is left of a part. What a bucket has not yet regained counts from now. */
  #due(part: Part, now: number): Part {
    const tokens = this.#latest.left(part.tokens, part.at, now)
    return tokens === part.tokens ? part : { tokens, at: now }
  }

  /**
   * Adds up two neighbours, if they were used at the same time or if it must. It chooses the pair that
   * spans least for its age. A charge gets the later time, so that no token expires early. A refund
   * gets the earlier, or it could reach a short window that was never charged.
   */
  #mergeClosest(must: boolean): void {
    const now = Date.now()
    const parts = this.#parts
    const shares = parts.slice(1).map(({ at }, i) => {
      const older = parts[i] as Part
      const span = at - (older.since ?? older.at)
      return span < SAME_TIME_MS ? 0 : span / (Math.max(0, now - at) + 1000)
    })
    const least = Math.min(...shares)
    if (least > 0 && !must) return
    const i = shares.indexOf(least)
    const older = this.#due(parts[i] as Part, now)
    const newer = parts[i + 1] as Part
    const { most, agesApart } = this.#latest
    const tokens = Math.max(-most, Math.min(older.tokens + newer.tokens, most))
    parts.splice(i, 2, { tokens, at: agesApart && tokens >= 0 ? newer.at : older.at, since: older.since ?? older.at })
  }
}
