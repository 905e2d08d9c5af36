// Sends CL.SETTLE until the store has answered. Its ticket makes it safe to repeat. Times are Unix
// milliseconds.
import type { Backlog, Debt, Delivery } from './backlog.js'
import { lacksCommand, Rejection, StoreError, Unanswered } from './error.js'
import type { Store } from './store.js'

/** One triple of a settlement. */
export interface Entry {
  /** That of the limit or policy. */
  name: string
  account: string
  caller: string | Buffer
  limit: string
  cost: number
  /** The estimate if the store is known to have taken it, and otherwise 0. */
  taken: number
  /** The tokens to report if the settlement is dropped. */
  atStake: number
  /** Books the entry in another way, if its ticket is of no use. Without this it is dropped. */
  instead?: (cause: StoreError) => void
}

export interface Ticket {
  name: string
  /** How long the store is to remember that the ticket is settled. */
  ttlMs: number
  /** How long it is sent again after the first write of unknown fate. It is well below ttlMs. */
  resendMs: number
  /** Until when it is kept while it certainly has not arrived. */
  endsAt: number
}

export class Settlement implements Debt {
  readonly #store: Store
  readonly #backlog: Backlog
  readonly #ticket: Ticket
  readonly #entries: [Entry, ...Entry[]]
  /** When the cost arose. */
  readonly #at: number
  readonly #forgotten = new Set<Entry>()
  /** The time of the first write of unknown fate. */
  #writtenAt: number | undefined

  constructor(store: Store, backlog: Backlog, ticket: Ticket, entries: [Entry, ...Entry[]], at: number) {
    this.#store = store
    this.#backlog = backlog
    this.#ticket = ticket
    this.#entries = entries
    this.#at = at
  }

  /** HELLO needs no permission. */
  probe(delivery: Delivery): Promise<unknown> {
    return this.#store.send({ ...delivery, command: 'hello', args: ['3'], key: this.#entries[0].caller })
  }

  prune(now: number): boolean {
    const { endsAt, resendMs } = this.#ticket
    if (this.#writtenAt === undefined) {
      if (now < endsAt) return true
      this.#giveUpTicket(new StoreError('EXPIRED', 'the store was not back within a day'))
    } else {
      if (now < this.#writtenAt + resendMs) return true
      this.drop(new StoreError('DISCONNECTED', 'no settlement was answered, so the store may or may not have them'))
    }
    return false
  }

  send(timeoutMs: number): Promise<unknown> {
    const now = Date.now()
    const { name, ttlMs } = this.#ticket
    const args: (string | Buffer)[] = [name, `${ttlMs}`, `${Math.max(0, now - this.#at)}`]
    for (const entry of this.#entries) {
      // A forgotten entry stays, since the ticket belongs to the first caller.
      args.push(entry.caller, entry.limit, `${this.#forgotten.has(entry) ? entry.taken : entry.cost}`)
    }
    const reply = this.#store.send({ command: 'cl.settle', args, key: args[3], timeoutMs, probes: 'never' })
    this.#backlog.await(this, reply, error => {
      if (error instanceof Unanswered) this.#writtenAt ??= now
      // If an earlier write may have arrived, booking it in another way could count it twice.
      if (this.#writtenAt === undefined && (lacksCommand(error) || error.code === 'CROSSSLOT')) this.#giveUpTicket(error)
      else if (error instanceof Rejection) this.drop(error)
      else this.#keep()
    })
    return reply
  }

  forget(account: string): boolean {
    for (const entry of this.#entries) if (entry.account === account) this.#forgotten.add(entry)
    return this.#forgotten.size < this.#entries.length
  }

  drop(cause: StoreError): void {
    for (const { name, atStake } of this.#owed()) this.#backlog.report(name, atStake, cause)
  }

  /** Of two charges with one ID, the store would take only the first. */
  #keep(): void {
    const id = `settlement ${this.#ticket.name} ${this.#entries[0].account}`
    if (!this.#backlog.get(id)) this.#backlog.keep(id, this)
  }

  #giveUpTicket(cause: StoreError): void {
    for (const { name, atStake, instead } of this.#owed()) {
      if (instead) instead(cause)
      else this.#backlog.report(name, atStake, cause)
    }
  }

  #owed(): Entry[] {
    return this.#entries.filter(entry => !this.#forgotten.has(entry))
  }
}
