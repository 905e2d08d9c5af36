// Keeps the charges and settlements that the store has not confirmed, and sends them when it is
// back. Each one ends confirmed, forgotten by a reset, or reported as dropped.
//
// What a full store has refused waits in a second queue with a bound of its own, so that a flood of
// new callers neither displaces nor delays what the store would take.
import { waitAtMost } from './deadline.js'
import { type Debt, DebtQueue, type Delivery } from './debts.js'
import { closedError, NoRoom, Rejection, StoreError } from './error.js'
import { type ExitWatcher, watchExit } from './exit.js'
import { setTimeout } from './timers.js'

const FLUSH_INTERVAL_MS = 250
const FLUSH_BATCH = 256
/** How many refused debts a flush tries, to learn whether the store has room again. */
const REFUSED_BATCH = 16
/** Bounds each queue to a few megabytes, at about the number that the Go library keeps. */
export const MAX_KEPT_CHARGES = 13_000

/** An outage brings the usage of a check for each caller, which must leave room for the costs that the program reports. */
export const MAX_KEPT_USAGE = MAX_KEPT_CHARGES * 3 / 4

export type OnDropped = (name: string, tokens: number, cause: StoreError) => void

export class Outbox implements ExitWatcher {
  /** How long the store may take for a command that nobody waits for. */
  readonly timeoutMs: number
  readonly #onDropped: OnDropped
  /** Those that wait for the store to answer. */
  readonly #waiting = new DebtQueue()
  /** Those that wait for a full store to have room. */
  readonly #refused = new DebtQueue()
  /** Those that wait for a reply, each with the end of its wait. */
  readonly #inFlight = new Map<Debt, Promise<void>>()
  #flushDue = false
  #triedBeforeExit = false
  #closed: StoreError | undefined

  constructor(timeoutMs: number, onDropped: OnDropped) {
    this.timeoutMs = timeoutMs
    this.#onDropped = onDropped
  }

  get isEmpty(): boolean {
    return this.#keptCount + this.#inFlight.size === 0
  }

  /** Whether debts wait for the store to answer, which a check must not overtake. */
  get isBehind(): boolean {
    return this.#waiting.size > 0
  }

  get #keptCount(): number {
    return this.#waiting.size + this.#refused.size
  }

  isRefused(id: string): boolean {
    return this.#refused.has(id)
  }

  /** Returns the debt that keep would replace. */
  get(id: string, cause?: StoreError): Debt | undefined {
    return this.#queueFor(id, cause).get(id)
  }

  /** Keeps a debt for whose ID get has none. cause is the error of the last attempt to send it. */
  keep(id: string, debt: Debt, cause?: StoreError, room = MAX_KEPT_CHARGES): void {
    const queue = this.#queueFor(id, cause)
    if (this.#closed) {
      debt.drop(this.#closed)
    } else if (queue.size >= room) {
      debt.drop(new StoreError('FULL', 'too many charges wait for the store'))
    } else {
      queue.set(id, debt)
      this.#triedBeforeExit = false
      this.#update()
    }
  }

  /** Holds a debt until its reply comes. If that is an error, it calls failed, unless the debt is gone. */
  await(debt: Debt, reply: Promise<unknown>, failed: (error: StoreError) => void): void {
    const end = (error?: StoreError) => {
      if (this.#inFlight.delete(debt) && error) failed(error)
      this.#update()
    }
    const ended = reply.then(() => { end() }, end)
    if (this.#closed) debt.drop(this.#closed)
    else this.#inFlight.set(debt, ended)
    this.#update()
  }

  report(name: string, tokens: number, cause: StoreError): void {
    if (tokens !== 0) this.#onDropped(name, tokens, cause)
  }

  /** Forgets the tokens of an account that is reset. */
  forget(account: string): void {
    for (const queue of [this.#waiting, this.#refused]) {
      for (const [id, debt] of queue) if (!debt.forget(account)) queue.delete(id)
    }
    for (const debt of this.#inFlight.keys()) if (!debt.forget(account)) this.#inFlight.delete(debt)
    this.#update()
  }

  /**
   * Sends the waiting debts of accounts on one server, so that the next command follows them on its connection.
   * It returns nothing if there are none. If the server does not serve, it rejects, and they stay.
   */
  sendFirst(accounts: string[], delivery: Delivery): Promise<void> | undefined {
    const [first] = accounts.map(account => this.#waiting.of(account)).find(Boolean)?.values() ?? []
    const sendAll = () => {
      // Another call may have sent some meanwhile. What a debt keeps for later is only a refund.
      for (const [id, debt] of new Map(accounts.flatMap(account => [...this.#waiting.of(account) ?? []]))) {
        this.#waiting.delete(id)
        if (debt.prune(Date.now())) debt.send(this.timeoutMs).catch(() => undefined) // it is kept again, or reported
      }
      this.#update()
    }
    return first?.probe(delivery).then(sendAll, (error: StoreError) => {
      // The command that waits was not written, so its error must not be an Unanswered or an ErrorReply.
      if (!(error instanceof Rejection || error instanceof NoRoom)) throw new StoreError(error.code, error.message)
      sendAll()
    })
  }

  /** Makes one attempt to send everything, which keeps the process alive. */
  async finish(): Promise<void> {
    const [reachable] = await Promise.all([this.flush(true), waitAtMost(this.timeoutMs, this.#replies())])
    if (reachable) await this.flush(true)
  }

  /** Drops what is left, and all that is kept from now on. */
  close(reason = 'the Limiter was closed'): void {
    this.#closed = closedError()
    const left = [...this.#waiting.values(), ...this.#refused.values(), ...this.#inFlight.keys()]
    this.#waiting.clear()
    this.#refused.clear()
    this.#inFlight.clear()
    this.#update()
    // The log has only the first of these, so that must tell how many there are.
    const cause = new StoreError('CLOSED', `${reason} while charges waited for the store, ${left.length} in all`)
    for (const debt of left) debt.drop(cause)
  }

  /** Sends debts until none is left or a batch gets nowhere, and reports whether the store has answered all. */
  async flush(last = false): Promise<boolean> {
    // The last attempt tries all, or those for a node that is down could fill its only batch.
    const fullBatch = last ? Infinity : FLUSH_BATCH
    for (let size = last ? Infinity : REFUSED_BATCH; ; size = fullBatch) {
      while (await this.#sendBatch(this.#waiting, fullBatch, last));
      if (!await this.#sendBatch(this.#refused, size, last)) break
    }
    this.#update()
    return this.#waiting.size === 0
  }

  beforeExit(): void {
    if (this.#triedBeforeExit) return
    void this.finish().then(() => { this.#triedBeforeExit = true })
  }

  atExit(): void {
    this.close('the process ended')
  }

  async #replies(): Promise<void> {
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight.values())
  }

  #queueFor(id: string, cause: StoreError | undefined): DebtQueue {
    return cause instanceof NoRoom || this.isRefused(id) ? this.#refused : this.#waiting
  }

  /** Tries so many debts, and reports whether any has left the queue. */
  async #sendBatch(queue: DebtQueue, size: number, last: boolean): Promise<boolean> {
    const batch: Promise<boolean>[] = []
    for (const [id, debt] of queue) if (batch.push(this.#sendKept(queue, id, debt, last)) === size) break
    return (await Promise.all(batch)).includes(true)
  }

  /** Reports whether the debt has left the queue. It stays there, and can grow, until the store answers. */
  async #sendKept(queue: DebtQueue, id: string, debt: Debt, last: boolean): Promise<boolean> {
    let failure: StoreError | undefined
    try {
      // The debt itself must not try the store: once it gets no reply, it may be lost.
      await debt.probe({ timeoutMs: this.timeoutMs, background: !last, probes: last ? 'always' : undefined })
    } catch (error) {
      if (!(error instanceof NoRoom)) failure = error as StoreError // only the debt can tell whether it needs memory
    }
    if (queue.get(id) !== debt) return true
    queue.delete(id)
    if (failure instanceof Rejection) {
      debt.drop(failure)
    } else if (debt.prune(Date.now())) {
      const changedQueue = (error: unknown) => error instanceof NoRoom && queue === this.#waiting
      if (!failure) return debt.send(this.timeoutMs).then(() => true, changedQueue)
      queue.set(id, debt) // at the end, so that those for other nodes get their turn
      return false
    }
    return true
  }

  /** Has the timer run, and the end of the process watched, only while there are debts. */
  #update(): void {
    watchExit(this, !this.isEmpty)
    if (this.#flushDue || this.#keptCount === 0) return
    this.#flushDue = true
    setTimeout(() => void this.flush().then(() => {
      this.#flushDue = false
      this.#update()
    }), FLUSH_INTERVAL_MS).unref()
  }
}
