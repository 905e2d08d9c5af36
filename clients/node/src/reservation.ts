// An estimate that is taken before the work, and corrected once afterwards.
import { type Accounts, isCounted } from './accounts.js'
import type { Backlog } from './backlog.js'
import { assignCost, type Cost } from './costs.js'
import type { Decision } from './decision.js'
import { StoreError } from './error.js'
import { type ExitWatcher, watchExit } from './exit.js'
import { checkCost, type Item } from './limits.js'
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
   * to the work, whose further tokens would be dropped. Its listeners can still report tokens.
   */
  readonly signal: AbortSignal
  /**
   * Reports more of the cost, as for each part of a stream. A bare number is for all limits if they
   * have the same estimate, and otherwise for those whose estimate is not 1.
   */
  add(tokens: Cost): void
  /**
   * Tells the store what each limit has cost, and frees the places. That is the argument, or else
   * the sum of what was added; without either, the estimate. Only the first call has an effect.
   */
  settle(cost?: Cost): Promise<void>
}

/** Compilers that translate `await using` look for the second where Node lacks the first. */
const DISPOSE = (Symbol as { asyncDispose?: symbol }).asyncDispose ?? Symbol.for('Symbol.asyncDispose')
/** @internal Names the method that settles a request which has not run, for middleware. */
export const CANCEL = Symbol('cancel')

/** @internal What the application has reported for one reservation. */
class Ledger {
  readonly #owner: Reservations
  readonly #items: Item[]
  readonly #outcome: Outcome
  readonly #controller = new AbortController()
  readonly #reported = new Map<Item, number>()
  /** Set by the settling. */
  #end: { costs: Map<Item, number>; cause: () => StoreError } | undefined
  #sent: Promise<void> | undefined

  constructor(owner: Reservations, items: Item[], outcome: Outcome) {
    this.#owner = owner
    this.#items = items
    this.#outcome = outcome
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Changes nothing if it throws. With adds, the cost comes on top of what was reported. */
  report(cost: Cost, adds: boolean): void {
    const totals = assignCost(this.#items, cost)
    for (const [item, tokens] of adds ? totals : []) {
      const total = tokens + (this.#reported.get(item) ?? 0)
      checkCost(total)
      totals.set(item, total)
    }
    for (const [item, total] of totals) {
      const before = this.#reported.get(item) ?? 0
      this.#reported.set(item, this.#end ? Math.max(before, total) : total)
      // A late report must not throw: a stream can go on for a moment after its client has hung up.
      if (!this.#end || !this.#outcome.decision.allowed) continue
      const missing = total - Math.max(before, this.#end.costs.get(item) ?? 0)
      if (missing > 0) this.#owner.drop(item, missing, this.#end.cause())
    }
  }

  /** A limit for which nothing was reported keeps its estimate, unless the work has not run. */
  settle(hasRun: boolean, cause = settledError): Promise<void> {
    this.#controller.abort(SETTLED)
    if (this.#end) return this.#sent ?? Promise.resolve()
    const costs = new Map(this.#items.map(item => [item, this.#reported.get(item) ?? (hasRun ? item.cost : 0)]))
    this.#end = { costs, cause }
    const steps = this.#outcome.steps.map(step => step.settle(item => costs.get(item) ?? 0))
    this.#sent = Promise.all(steps).then(() => undefined)
    this.#owner.ended(this, this.#sent)
    return this.#sent
  }
}

/** One reason serves all signals, since making an error for each request would cost more than its check. */
const SETTLED = new DOMException('cellserver: the reservation is settled', 'AbortError')

function settledError(): StoreError {
  return new StoreError('SETTLED', 'they were reported after the reservation was settled')
}

function lateError(): StoreError {
  return new StoreError('CLOSED', 'they were reported after the Limiter was closed')
}

/** Settles a reservation that the application can no longer reach, so that its places are not renewed forever. */
const forgotten = new FinalizationRegistry<Ledger>(ledger => void ledger.settle(true))

/** @internal The open reservations of a Limiter. */
export class Reservations implements ExitWatcher {
  readonly #accounts: Accounts
  readonly #backlog: Backlog
  readonly #open = new Set<Ledger>()
  /** The calls and settlements that closing waits for. */
  readonly #inFlight = new Set<Promise<unknown>>()
  #closed = false

  constructor(accounts: Accounts, backlog: Backlog) {
    this.#accounts = accounts
    this.#backlog = backlog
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
      if (this.#closed && !wasClosed) void ledger.settle(true, lateError)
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

  drop(item: Item, tokens: number, cause: StoreError): void {
    if (isCounted(item) && !this.#accounts.policies.hasPlaces(item)) this.#backlog.report(item.name, tokens, cause)
  }

  /** A cost that is only kept starts no work, so the backlog would get no turn of its own. */
  beforeExit(): void {
    this.#settleAll()
    this.#backlog.beforeExit()
  }

  /** The backlog then reports the settlements as dropped. */
  atExit(): void {
    this.#settleAll()
    this.#backlog.atExit()
  }

  #settleAll(): void {
    for (const ledger of this.#open) void ledger.settle(true, lateError)
  }
}

function reservationFor(ledger: Ledger, decision: Decision): Reservation {
  // The methods work apart from their object, so what is watched is something that all of them use.
  const handle = { ledger }
  if (decision.allowed) forgotten.register(handle, ledger, ledger)
  const settle = async (cost?: Cost) => {
    if (cost !== undefined) handle.ledger.report(cost, false)
    await handle.ledger.settle(true)
  }
  return {
    decision,
    get signal() { return handle.ledger.signal },
    add: (tokens: Cost) => { handle.ledger.report(tokens, true) },
    settle,
    [DISPOSE]: () => settle(),
    [CANCEL]: () => handle.ledger.settle(false),
  } as unknown as Reservation
}
