// An estimate that is taken before the work, and corrected once afterwards.
import { type Accounts, isCounted } from './accounts.js'
import { checkCost } from './check.js'
import { assignCost, type Cost } from './costs.js'
import type { Decision } from './decision.js'
import { StoreError } from './error.js'
import { type ExitWatcher, watchExit } from './exit.js'
import { isPolicy, type Item } from './limits.js'
import type { Log } from './log.js'
import type { Outbox } from './outbox.js'
import type { Parts } from './parts.js'
import { PlaceLines } from './place-lines.js'
import type { Outcome } from './steps.js'

/** It is empty for a compiler that does not know Symbol.asyncDispose. */
type Disposal = SymbolConstructor extends { readonly asyncDispose: infer Key }
  ? (Key extends symbol ? Record<Key, () => Promise<void>> : unknown)
  : unknown

/** The result of Limiter.reserve. With `await using`, it is settled at the end of the block. */
export type Reservation = Disposal & {
  /** The check of the estimate. If it is not allowed, there is nothing to settle. */
  readonly decision: Decision
  /**
   * Aborts when the reservation is settled, as by middleware after a hang-up or by close. Give it
   * to the work, which then has no place any more. Its listeners can still report tokens.
   */
  readonly signal: AbortSignal
  /**
   * Aborts if the reservation loses a place before it is settled: a lease has ended without a renewal,
   * or the store has refused one. Every reservation of a Limiter has it.
   */
  readonly lost?: AbortSignal
  /**
   * Reports more of the cost, as for each part of a stream. A bare number is for the limits whose
   * estimate is not 1, or else for those that were given one, or else for all. It throws a TypeError
   * if these have several names. After the settling, what goes beyond the settled cost is charged at once.
   */
  add(tokens: Cost): void
  /**
   * Tells the store what each limit has cost, and frees the places. That is the argument, or else
   * the sum of what was added; without either, the estimate. A later call refunds nothing.
   */
  settle(cost?: Cost): Promise<void>
}

/** Names the method that settles a request which has not run. */
const CANCEL = Symbol('cancel')

/** @internal Gives back all that a reservation has taken. */
export function cancel(reservation: Reservation): Promise<void> {
  return (reservation as Reservation & { [CANCEL](): Promise<void> })[CANCEL]()
}

/** @internal What the application has reported for one reservation. */
class Ledger {
  readonly #owner: Reservations
  readonly #items: Item[]
  readonly #outcome: Outcome
  /** Few applications ask for the signals, so they are made on demand. */
  #ended: AbortController | undefined
  #hasEnded = false
  #lost: AbortController | undefined
  readonly #reported = new Map<Item, number>()
  /** Set by the settling. */
  #settled: Map<Item, number> | undefined
  #sent: Promise<void> | undefined

  constructor(owner: Reservations, items: Item[], outcome: Outcome) {
    this.#owner = owner
    this.#items = items
    this.#outcome = outcome
    for (const { renewal } of outcome.steps) {
      if (renewal) renewal.onLost = () => { this.lost.abort(new DOMException('cellserver: the place is lost', 'AbortError')) }
    }
  }

  get lost(): AbortController {
    return (this.#lost ??= new AbortController())
  }

  get signal(): AbortSignal {
    this.#ended ??= new AbortController()
    if (this.#hasEnded) this.#ended.abort(SETTLED)
    return this.#ended.signal
  }

  /** Changes nothing if it throws. With adds, the cost comes on top of what was reported. */
  report(cost: Cost, adds: boolean): void {
    // No limit of a refused reservation takes a cost, so a number needs no name.
    if (typeof cost === 'number' && !this.#outcome.decision.allowed) return checkCost(cost)
    const totals = assignCost(this.#items, cost)
    for (const [item, tokens] of adds ? totals : []) {
      const total = tokens + (this.#reported.get(item) ?? 0)
      checkCost(total)
      totals.set(item, total)
    }
    for (const [item, total] of totals) {
      const before = this.#reported.get(item) ?? 0
      this.#reported.set(item, this.#settled ? Math.max(before, total) : total)
      // A handler can go on after its client has hung up.
      if (!this.#settled || this.#outcome.steps.length === 0) continue
      const missing = total - Math.max(before, this.#settled.get(item) ?? 0)
      if (missing > 0) this.#sent = this.#owner.chargeLate(item, missing)
    }
  }

  /** A limit for which nothing was reported keeps its estimate, unless the work has not run. */
  settle(hasRun: boolean): Promise<void> {
    this.#hasEnded = true
    this.#ended?.abort(SETTLED)
    if (this.#settled) return this.#sent ?? Promise.resolve()
    const costs = new Map<Item, number>()
    for (const item of this.#items) costs.set(item, this.#reported.get(item) ?? (hasRun ? item.cost : 0))
    this.#settled = costs
    const steps = this.#outcome.steps.map(step => step.settle(item => costs.get(item) ?? 0))
    const [first] = steps
    this.#sent = first && steps.length === 1 ? first : Promise.all(steps).then(() => undefined)
    this.#owner.ended(this, this.#sent)
    this.#owner.freed(this.#items, this.#outcome.decision)
    return this.#sent
  }
}

/** One reason serves all signals, since making an error for each request would cost more than its check. */
const SETTLED = new DOMException('cellserver: the reservation is settled', 'AbortError')

/** Settles a reservation that the application can no longer reach, so that its places are not renewed forever. */
const forgotten = new FinalizationRegistry<Ledger>(ledger => void ledger.settle(true))

/** @internal The open reservations of a Limiter. */
export class Reservations implements ExitWatcher {
  readonly placeLines = new PlaceLines()
  readonly #log: Log
  readonly #accounts: Accounts
  readonly #outbox: Outbox
  readonly #open = new Set<Ledger>()
  /** The calls and settlements that closing waits for. */
  readonly #inFlight = new Set<Promise<unknown>>()
  #closed = false

  constructor(accounts: Accounts, { outbox, log }: Parts) {
    this.#log = log
    this.#accounts = accounts
    this.#outbox = outbox
  }

  /** Returns the reservation for a call that is being decided. Closing settles it, even meanwhile. */
  open(items: Item[], deciding: Promise<Outcome>): Promise<Reservation> {
    const wasClosed = this.#closed
    return this.track(deciding.then(outcome => {
      const ledger = new Ledger(this, items, outcome)
      if (outcome.steps.length > 0) {
        this.#open.add(ledger)
        watchExit(this, true)
      }
      if (this.#closed && !wasClosed) void ledger.settle(true)
      return reservationFor(ledger, outcome.decision)
    }))
  }

  /** Has closing wait for a call. */
  track<T>(call: Promise<T>): Promise<T> {
    const end = () => this.#inFlight.delete(ended)
    const ended: Promise<unknown> = call.then(end, end)
    this.#inFlight.add(ended)
    return call
  }

  /** Settles all at what was reported, and waits for the first attempt to send that. */
  async close(): Promise<void> {
    this.#closed = true
    this.#settleAll()
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight)
  }

  ended(ledger: Ledger, sent: Promise<void>): void {
    forgotten.unregister(ledger)
    this.#open.delete(ledger)
    watchExit(this, this.#open.size > 0)
    void this.track(sent)
  }

  /** Wakes the calls that wait for these places. Their commands follow the settlement on its connection. */
  freed(items: Item[], decision: Decision): void {
    if (!decision.allowed || this.placeLines.isEmpty) return
    for (const item of items.filter(isPolicy)) this.placeLines.freed(this.#accounts.policies.account(item), decision)
  }

  /** Charges tokens that were reported after the settling. */
  async chargeLate(item: Item, tokens: number): Promise<void> {
    if (!isCounted(item) || this.#accounts.policies.hasPlaces(item)) return
    if (this.#closed) {
      this.#outbox.report(item.name, tokens, new StoreError('CLOSED', 'they were reported after the Limiter was closed'))
      return
    }
    const { error } = await this.#accounts.charge(item, tokens, this.#outbox.timeoutMs)
    if (error) this.#log.failed(error, 'charges have not reached the store')
  }

  /** A cost that is only kept starts no work, so the outbox would get no turn of its own. */
  beforeExit(): void {
    this.#settleAll()
    this.#outbox.beforeExit()
  }

  /** The outbox then reports the settlements as dropped. */
  atExit(): void {
    this.#settleAll()
    this.#outbox.atExit()
  }

  #settleAll(): void {
    for (const ledger of this.#open) void ledger.settle(true)
  }
}

const HANDLE = Symbol('handle')
interface Handled {
  [HANDLE]: { ledger: Ledger }
}

// All reservations share these getters. With getters of its own, each would be a slow kind of object.
const SIGNAL = { enumerable: true, configurable: true, get(this: Handled) { return this[HANDLE].ledger.signal } }
const LOST = { enumerable: true, configurable: true, get(this: Handled) { return this[HANDLE].ledger.lost.signal } }

function reservationFor(ledger: Ledger, decision: Decision): Reservation {
  // The methods work apart from their object, so what is watched is something that all of them use.
  const handle = { ledger }
  if (decision.allowed) forgotten.register(handle, ledger, ledger)
  const settle = async (cost?: Cost) => {
    if (cost !== undefined) handle.ledger.report(cost, false)
    await handle.ledger.settle(true)
  }
  const reservation = {
    decision,
    add: (tokens: Cost) => { handle.ledger.report(tokens, true) },
    settle,
    [Symbol.asyncDispose]: () => settle(),
    [CANCEL]: () => handle.ledger.settle(false),
    [HANDLE]: handle,
  }
  Object.defineProperty(reservation, 'signal', SIGNAL)
  return Object.defineProperty(reservation, 'lost', LOST) as unknown as Reservation
}
