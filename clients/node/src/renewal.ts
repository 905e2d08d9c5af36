// Keeps the places of one step of a reservation. They are renewed by the step's ticket, unless the
// store never got that or now rejects one of its policies. Then they have a separate ticket, which
// takes no tokens.
import { randomUUID } from 'node:crypto'
import type { Accounts } from './accounts.js'
import { DAY_MS } from './calendar.js'
import { rejectedPolicy, type StoreError, Unanswered } from './error.js'
import type { Item } from './limits.js'
import type { Parts } from './parts.js'
import { type Reply, shortestLease } from './policies.js'
import { type Entry, Settlement, type Ticket } from './settlement.js'
import type { Store } from './store.js'
import { clearTimeout, setTimeout } from './timers.js'

export const RESERVATION_TTL_MS = DAY_MS
const RESEND_MS = 60_000
/** The longest pause after a renewal that has failed. */
const RETRY_MS = 500

/** The store remembers its settlement for twice RESEND_MS, and so still knows a last resend that stalls. */
export function newTicket(endsAt = Date.now() + RESERVATION_TTL_MS - RESEND_MS): Ticket {
  return { name: randomUUID(), ttlMs: 2 * RESEND_MS, resendMs: RESEND_MS, endsAt }
}

export class Renewal {
  /** Is called when a lease has ended without a renewal, or the store has refused one. */
  onLost: (() => void) | undefined
  readonly #store: Store
  readonly #parts: Parts
  readonly #accounts: Accounts
  #items: Item[]
  #ticket: Ticket
  /** A separate ticket is unsent while the store certainly lacks it. */
  #state: 'shared' | 'unsent' | 'sent' | 'ended' = 'shared'
  #leaseMs = 0
  /** When the lease ends, once the store has confirmed one. */
  #expiresAt = Infinity
  #timer: NodeJS.Timeout | undefined

  constructor(store: Store, parts: Parts, accounts: Accounts, items: Item[], ticket: Ticket) {
    this.#store = store
    this.#parts = parts
    this.#accounts = accounts
    this.#items = items
    this.#ticket = ticket
  }

  start(leaseMs: number, step: 'open' | 'unconfirmed' | 'unsent'): void {
    this.#leaseMs = leaseMs
    if (step === 'open') this.#expiresAt = Date.now() + leaseMs
    if (step === 'unsent') this.#separate()
    this.#renewAfter(leaseMs / 3)
  }

  /** Stops renewing, and frees the places of a separate ticket. */
  async end(timeoutMs: number): Promise<void> {
    const sent = this.#state === 'sent'
    this.#state = 'ended'
    clearTimeout(this.#timer)
    if (!sent) return
    const entries = this.#items.map(item => {
      const [caller, limit] = this.#accounts.kindOf(item).words(item)
      return { name: item.name, account: '', caller, limit, cost: 0, taken: 0, atStake: 0 }
    }) as [Entry, ...Entry[]]
    const settlement = new Settlement(this.#store, this.#parts.outbox, this.#ticket, entries, Date.now())
    await settlement.send(timeoutMs).catch(() => undefined) // it is kept
  }

  /** Moves the places to a new ticket, without a policy that the store has rejected. */
  #separate(rejected?: string): void {
    void this.end(this.#parts.outbox.timeoutMs)
    this.#items = this.#items.filter(item => this.#accounts.policies.hasPlaces(item) && item.name !== rejected)
    this.#ticket = newTicket()
    if (this.#items.length > 0) this.#state = 'unsent'
  }

  #renewAfter(delayMs: number): void {
    if (this.#state === 'ended' || delayMs >= RESERVATION_TTL_MS) return
    this.#timer = setTimeout(() => { this.#renew() }, delayMs).unref()
  }

  #renew(): void {
    const askedAt = Date.now()
    if (askedAt >= this.#ticket.endsAt) this.#separate() // repeating it would take the estimates again
    const before = this.#state
    if (before === 'ended') return
    if (before === 'unsent') this.#state = 'sent'
    const triples = this.#accounts.triples(this.#items)
    const args = [this.#ticket.name, `${RESERVATION_TTL_MS}`, ...triples]
    this.#store.send({ command: 'cl.reserve', args, key: triples[0], timeoutMs: this.#parts.outbox.timeoutMs, background: true })
      .then(reply => { this.#answered(reply as Reply, askedAt) })
      .catch((cause: unknown) => {
        if (this.#state === 'ended') return
        if (!(cause instanceof Unanswered)) this.#state = before
        const rejected = rejectedPolicy(cause as StoreError)
        if (rejected) this.#separate(rejected)
        else this.#parts.log.failed(cause as StoreError, 'places have not been renewed')
        this.#retry(false)
      })
  }

  #answered(reply: Reply, askedAt: number): void {
    if (reply[0] !== 0) { // a separate ticket competes with the old place, until that expires
      this.#retry(this.#state === 'shared' || this.#expiresAt === Infinity)
      return
    }
    this.#ticket.endsAt = askedAt + RESERVATION_TTL_MS - RESEND_MS
    this.#leaseMs = shortestLease(reply) // it changes with the caller's plan
    this.#expiresAt = askedAt + this.#leaseMs
    this.#renewAfter(this.#leaseMs / 3)
  }

  #retry(refused: boolean): void {
    if (this.#state !== 'ended' && (refused || Date.now() >= this.#expiresAt)) {
      this.#parts.log.warn('renewal', `a renewal ${refused ? 'was refused' : 'came too late'}, so a request goes on without its place`)
      this.onLost?.()
    }
    this.#renewAfter(Math.min(this.#leaseMs / 6, RETRY_MS))
  }
}
