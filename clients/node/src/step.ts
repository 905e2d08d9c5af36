// One command of a call, and what the process owes the store for it afterwards.
import { type Accounts, isUnlimited } from './accounts.js'
import { keepCharge } from './charges.js'
import type { Command } from './resp.js'
import type { Decision } from './decision.js'
import { ErrorReply, lacksCommand, needsReserve, needsReserveError, NoRoom, Rejection, StoreError, Unanswered } from './error.js'
import type { Waiting } from './kind.js'
import { isPolicy, type Item } from './limits.js'
import type { Parts } from './parts.js'
import { type Reply, shortestLease } from './policies.js'
import { newTicket, Renewal, RESERVATION_TTL_MS } from './renewal.js'
import { limitsPlaces, MAX_LOG_COUNT, parseRule } from './rule.js'
import { type Entry, Settlement, type Ticket } from './settlement.js'
import type { Store } from './store.js'
import { refundEnd } from './tally.js'

/** That of a plain check's step, whose ticket is needed only until the later steps are decided. */
const CHECK_TTL_MS = 5000

/**
 * - open: the store has confirmed the ticket.
 * - unconfirmed: CL.RESERVE was written, but got no reply or an error reply.
 * - unsent: the store has nothing of it, so its whole cost becomes a kept charge.
 * - plain: it was a plain check, since the store lacks the commands for tickets.
 * - ended: it was refused, or is settled.
 */
type State = 'open' | 'unconfirmed' | 'unsent' | 'plain' | 'ended'

/** What the steps of one call share. */
export interface Call {
  parts: Parts
  accounts: Accounts
  id: string
  /** Whether the application will settle it. Otherwise it is a plain check. */
  reserving: boolean
  timeoutMs: number
  waiting: Waiting | undefined
  /** Notes that the store lacks a command. */
  lacks(command: string, error: StoreError): void
}

export class Step {
  /** Set if it has places in the store, or is to take them. */
  renewal: Renewal | undefined
  readonly #call: Call
  readonly #items: Item[]
  readonly #askedAt = Date.now()
  #state: State = 'unsent'
  /** From its endsAt, a settlement could miss it, and so count twice. */
  #ticket: Ticket | undefined
  /** Whether the store has allowed it. */
  #confirmed = false
  /** Whether the failure modes have allowed it, so that the local counts have its estimates. */
  #countedLocally = false
  /** Why the store has not decided it. */
  #failure: StoreError | undefined
  /** The accounts in which it counts as a request in flight. */
  #places: string[] = []

  constructor(call: Call, items: Item[]) {
    this.#call = call
    this.#items = items
  }

  /** Sends the plain check for one caller and kind. It rejects if the store fails. */
  async check(store: Store): Promise<Decision> {
    const { accounts, id, timeoutMs, waiting } = this.#call
    try {
      return this.#answered('plain', await accounts.ask(store, id, this.#items, timeoutMs, undefined, waiting))
    } catch (error) {
      if (error instanceof Unanswered) this.#state = 'plain'
      throw error
    }
  }

  /** Sends CL.MCHECK, which nothing can take back. It rejects if the store fails. */
  async mcheck(store: Store): Promise<Decision> {
    const { parts, accounts, id } = this.#call
    const args = accounts.triples(this.#items)
    const reply = await this.#send(store, { command: 'cl.mcheck', args }, args[0])
    const decision = this.#answered('ended', accounts.readTriples(id, this.#items, reply, false))
    parts.mistakes.decided(this.#items)
    return decision
  }

  /** Sends CL.RESERVE. It rejects if the store fails. */
  async reserve(store: Store): Promise<Decision> {
    const { parts, accounts, id, reserving } = this.#call
    this.#ticket = reserving ? newTicket() : newTicket(this.#askedAt + CHECK_TTL_MS)
    const triples = accounts.triples(this.#items)
    const args = [this.#ticket.name, `${reserving ? RESERVATION_TTL_MS : CHECK_TTL_MS}`, ...triples]
    let reply: Reply
    try {
      reply = await this.#send(store, { command: 'cl.reserve', args }, triples[0])
    } catch (error) {
      // Such a command has taken nothing, and its settlement would get the same error.
      const refused = error instanceof Rejection || error instanceof NoRoom
      const inDoubt = error instanceof Unanswered || (error instanceof ErrorReply && !refused)
      if (inDoubt) this.#state = 'unconfirmed'
      throw error
    }
    this.#state = 'unconfirmed' // should the reply be unreadable
    const decision = this.#answered('open', accounts.readTriples(id, this.#items, reply, false))
    const leaseMs = shortestLease(reply)
    if (reserving || leaseMs === Infinity) {
      parts.mistakes.decided(this.#items)
      this.#renew(leaseMs)
      return decision
    }
    await this.cancel()
    throw needsReserveError(this.#items.find(item => accounts.policies.hasPlaces(item))?.name ?? '')
  }

  /** Decides by the failure modes, after one of the commands has failed or if there is no store. */
  decideLocally(error?: StoreError): Decision {
    const { accounts, id, reserving } = this.#call
    const decision = accounts.decideLocally(id, this.#items, reserving, error)
    this.#failure = error
    this.#countedLocally = decision.allowed
    if (!decision.allowed) return decision
    this.#takePlaces()
    if (reserving) {
      // Renewing keeps the places that a slow store has granted, or takes those that it never got to.
      const leases = decision.limits.filter(({ rule }) => limitsPlaces(rule)).map(({ rule }) => parseRule(rule).periodMs)
      this.#renew(Math.min(...leases))
    }
    return decision
  }

  /** Ends the step of a check that is allowed as a whole. The store is to get what the failure modes have allowed. */
  passed(): void {
    if (this.#failure) this.#call.accounts.chargeLater(this.#items, this.#failure, this.#state === 'plain')
  }

  /** Gives everything back. */
  cancel(): Promise<void> {
    return this.settle(() => 0)
  }

  /**
   * Books what each limit has cost, and frees the places. The outbox has it before this returns
   * the promise, which resolves after the first attempt to send it.
   */
  async settle(costOf: (item: Item) => number): Promise<void> {
    const { store, local, outbox, mistakes } = this.#call.parts
    const state = this.#state
    if (state === 'ended') return
    this.#state = 'ended'
    for (const account of this.#places) local.freePlace(account, this)
    if (this.#countedLocally) this.#correctLocally(costOf)
    if (!store) return

    const now = Date.now()
    const freed = this.renewal?.end(this.#call.timeoutMs)
    if (state === 'unsent') {
      for (const item of this.#items) {
        const mistake = mistakes.of(item)
        if (mistake) outbox.report(item.name, this.#bookable(item, costOf(item), now), mistake)
        else this.#keep(store, item, costOf(item), now)
      }
    } else if (!this.#ticket || now >= this.#ticket.endsAt) {
      await Promise.all(this.#items.map(item => this.#settlePlainly(store, item, costOf(item), now)))
    } else {
      await this.#settleByTicket(store, this.#ticket, costOf, now)
    }
    if (freed) await freed
  }

  #send(store: Store, { command, args }: Command, key: string | Buffer | undefined): Promise<Reply> {
    const { accounts, timeoutMs, waiting } = this.#call
    if (waiting && this.#items.some(isPolicy)) args = [...args, 'NOBAN']
    const send = (leftMs: number) => store.send({ command, args, key, timeoutMs: leftMs, signal: waiting?.signal }) as Promise<Reply>
    return accounts.catchUp(this.#items, timeoutMs, waiting)?.then(send) ?? send(timeoutMs)
  }

  #answered(state: State, decision: Decision): Decision {
    this.#state = decision.allowed ? state : 'ended'
    this.#confirmed = decision.allowed
    if (decision.allowed) this.#takePlaces()
    return decision
  }

  /** Any policy can turn out to limit requests in flight, so each one counts the reservation. */
  #takePlaces(): void {
    const { parts, accounts, reserving } = this.#call
    if (!reserving) return
    this.#places = this.#items.filter(isPolicy).map(item => accounts.policies.account(item))
    for (const account of this.#places) parts.local.takePlace(account, this)
  }

  #renew(leaseMs: number): void {
    const { parts, accounts } = this.#call
    if (!parts.store || !this.#ticket || leaseMs === Infinity || this.#state === 'ended' || this.#state === 'plain') return
    this.renewal = new Renewal(parts.store, parts, accounts, this.#items, this.#ticket)
    this.renewal.start(leaseMs, this.#state)
  }

  async #settleByTicket(store: Store, ticket: Ticket, costOf: (item: Item) => number, now: number): Promise<void> {
    const { parts: { outbox, log }, accounts, id, timeoutMs } = this.#call
    const entries = this.#items.map(item => this.#entry(store, item, costOf(item), now)) as [Entry, ...Entry[]]
    try {
      const reply = await new Settlement(store, outbox, ticket, entries, now).send(timeoutMs) as Reply
      accounts.readTriples(id, this.#items, reply, true)
    } catch (error) {
      if (!lacksCommand(error as StoreError)) log.failed(error as StoreError, 'charges have not reached the store')
      if (this.#confirmed) this.#correctLocally(costOf)
    }
  }

  #entry(store: Store, item: Item, cost: number, now: number): Entry {
    const { accounts } = this.#call
    const kind = accounts.kindOf(item)
    const [caller, limit] = kind.words(item)
    const taken = this.#confirmed ? item.cost : 0
    const atStake = this.#confirmed || cost < item.cost ? cost - item.cost : cost
    return {
      name: item.name, account: kind.account(item), caller, limit, cost, taken,
      atStake: accounts.policies.hasPlaces(item) ? 0 : atStake,
      doubt: this.#confirmed ? undefined : doubtOf(item.cost, cost),
      instead: cause => {
        if (lacksCommand(cause)) this.#call.lacks('cl.settle', cause)
        if (cause.code === 'EXPIRED' && !this.#confirmed) this.#settleInDoubt(store, item, cost, now)
        else this.#keep(store, item, cost - taken, now)
      },
    }
  }

  /** Charges the difference from the estimate. */
  async #settlePlainly(store: Store, item: Item, cost: number, now: number): Promise<void> {
    const { parts: { log }, accounts, timeoutMs } = this.#call
    if (!this.#confirmed) {
      this.#settleInDoubt(store, item, cost, now)
      return
    }
    const tokens = this.#bookable(item, cost - item.cost, now)
    if (tokens === 0) return
    const leastMs = tokens < 0 && isPolicy(item) ? 1 : 0 // so that a policy's refund has AGO
    const { error } = await accounts.charge(item, tokens, timeoutMs, Math.max(leastMs, now - this.#dateOf(item, tokens, now)))
    if (error) log.failed(error, 'charges have not reached the store')
  }

  /** Without a ticket or a reply, only what is above the estimate certainly has not been charged. */
  #settleInDoubt(store: Store, item: Item, cost: number, now: number): void {
    const { parts: { outbox }, accounts } = this.#call
    if (accounts.policies.hasPlaces(item)) return
    const inDoubt = !this.#ticket && isUnlimited(item) ? 0 : item.cost // no plain check has such a rule
    this.#keep(store, item, Math.max(0, cost - inDoubt), now)
    outbox.report(item.name, cost < inDoubt ? cost - inDoubt : inDoubt, new StoreError('DISCONNECTED', doubtOf(inDoubt, cost)))
  }

  #keep(store: Store, item: Item, difference: number, now: number): void {
    const tokens = this.#bookable(item, difference, now)
    const charge = this.#call.accounts.kindOf(item).charge(store, item, tokens, this.#dateOf(item, tokens, now))
    // A policy that is not known yet may limit requests in flight. It then has no tokens to lose.
    const send: typeof charge.send = (...args) => charge.send(...args).catch((error: unknown) => {
      if (!needsReserve(error as StoreError)) throw error
    })
    keepCharge(this.#call.parts.outbox, { ...charge, send })
  }

  #correctLocally(costOf: (item: Item) => number): void {
    const now = Date.now()
    for (const item of this.#items) {
      const tokens = this.#bookable(item, costOf(item) - item.cost, now)
      if (tokens !== 0) this.#call.accounts.chargeLocally(item, tokens, now - this.#dateOf(item, tokens, now))
    }
  }

  /** Returns the part of a difference from the estimate that a plain charge can book. */
  #bookable(item: Item, tokens: number, now: number): number {
    if (isPolicy(item)) return this.#call.accounts.policies.hasPlaces(item) ? 0 : tokens
    if (tokens < 0) return now < refundEnd(item.rule, this.#askedAt) ? tokens : 0
    // More would refuse no more calls, and would push other calls' tokens out of the log.
    const room = MAX_LOG_COUNT - (this.#confirmed ? item.cost : 0)
    return item.rule.algorithm === 'log' ? Math.min(tokens, Math.max(room, 0)) : tokens
  }

  /** A refund has the time of the call. A further charge has none, since a full bucket would ignore it. */
  #dateOf(item: Item, tokens: number, now: number): number {
    return tokens < 0 && (isPolicy(item) || item.rule.algorithm !== 'bucket') ? Math.min(this.#askedAt, now) : now
  }
}

function doubtOf(estimate: number, cost: number): string {
  return `the request cost ${cost}, and it is unknown whether the store took the estimate of ${estimate}`
}
