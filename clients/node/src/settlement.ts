// Sends CL.SETTLE until the store has answered. Its ticket makes it safe to repeat. Times are Unix
// milliseconds.
import type { Debt, Delivery } from './debts.js'
import { lacksCommand, rejectedPolicy, Rejection, StoreError, Unanswered } from './error.js'
import type { Outbox } from './outbox.js'
import type { Store } from './store.js'

/** With a cost of 0, it lets a triple name a caller and change nothing. */
const ANY_RULE = '1/1s'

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
  /** Says why that figure is uncertain, if it is. */
  doubt?: string | undefined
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
  readonly #outbox: Outbox
  readonly #ticket: Ticket
  #entries: [Entry, ...Entry[]]
  /** When the cost arose. */
  readonly #at: number
  readonly #forgotten = new Set<Entry>()
  /** The time of the first write of unknown fate. */
  #writtenAt: number | undefined

  constructor(store: Store, outbox: Outbox, ticket: Ticket, entries: [Entry, ...Entry[]], at: number) {
    this.#store = store
    this.#outbox = outbox
    this.#ticket = ticket
    this.#entries = entries
    this.#at = at
  }

  get accounts(): string[] {
    return this.#entries.map(entry => entry.account)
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
    let rest: Promise<unknown> | undefined
    this.#outbox.await(this, reply, error => {
      if (error instanceof Unanswered) this.#writtenAt ??= now
      // If an earlier write may have arrived, booking it in another way could count it twice.
      if (this.#writtenAt === undefined && (lacksCommand(error) || error.code === 'CROSSSLOT')) this.#giveUpTicket(error)
      else if (this.#leaveOutRejected(error)) rest = this.send(timeoutMs).catch(() => undefined)
      else if (error instanceof Rejection) this.drop(error)
      else this.#keep(error)
    })
    return reply.catch(async (error: unknown) => {
      await rest
      throw error
    })
  }

  forget(account: string): boolean {
    for (const entry of this.#entries) if (entry.account === account) this.#forgotten.add(entry)
    return this.#owed().length > 0
  }

  drop(cause: StoreError): void {
    this.#report(this.#owed(), cause)
  }

  #report(entries: Entry[], cause: StoreError): void {
    for (const { name, atStake, doubt } of entries) {
      this.#outbox.report(name, atStake, doubt ? new StoreError(cause.code, `${cause.message}; ${doubt}`) : cause)
    }
  }

  /** Drops the entries of a policy that the store lacks, if there are others. It reports whether it has. */
  #leaveOutRejected(error: StoreError): boolean {
    const isRejected = ({ limit }: Entry) => limit.split(':', 1)[0] === rejectedPolicy(error)
    const rest = this.#entries.filter(entry => !isRejected(entry))
    if (rest.length === 0 || rest.length === this.#entries.length) return false
    this.#report(this.#owed().filter(isRejected), error)
    const { caller } = this.#entries[0] // to whom the ticket belongs
    const first = rest.find(entry => entry.caller === caller)
      ?? { name: '', account: '', caller, limit: ANY_RULE, cost: 0, taken: 0, atStake: 0 }
    this.#entries = [first, ...rest.filter(entry => entry !== first)]
    return true
  }

  /** Of two charges with one ID, the store would take only the first. */
  #keep(cause: StoreError): void {
    const id = `settlement ${this.#ticket.name} ${this.#entries[0].account}`
    if (!this.#outbox.get(id, cause)) this.#outbox.keep(id, this, cause)
  }

  #giveUpTicket(cause: StoreError): void {
    for (const { name, atStake, instead } of this.#owed()) {
      if (instead) instead(cause)
      else this.#outbox.report(name, atStake, cause)
    }
  }

  #owed(): Entry[] {
    return this.#entries.filter(entry => !this.#forgotten.has(entry))
  }
}
