// Sends charges and refunds, each at most once. One that certainly has not reached the store is
// kept, and sent when the store is back. Times are Unix milliseconds.
import type { Command, Request } from './connection.js'
import { deadline } from './deadline.js'
import { closedError, type LateReply, Rejection, StoreError, Unanswered } from './error.js'
import { setTimeout } from './timers.js'

const FLUSH_INTERVAL_MS = 250
const FLUSH_BATCH = 256
/** Bounds the memory to a few megabytes, at about the number that the Go library keeps. */
export const MAX_KEPT_CHARGES = 13_000

export type Delivery = Omit<Request, keyof Command>

/** Tokens for one stored key, or for one identity in a policy. They are a refund if negative. */
export interface Charge {
  /** That of the limit or policy. */
  name: string
  /** The key, or the identity with its policy. */
  account: string
  /** Charges of one account are added up if this is the same, so it names their plan and window. */
  group: string
  tokens: number
  /** The most tokens that one command can have. */
  most: number
  /** When the tokens were used. */
  at: number
  /** Returns the tokens that still count. */
  left(tokens: number, at: number, now: number): number
  send(tokens: number, agoMs: number, delivery: Delivery): Promise<unknown>
}

type Tokens = Pick<Charge, 'name' | 'tokens'>

export type OnDropped = (name: string, tokens: number, cause: StoreError) => void

export class Backlog {
  /** Those with charges. They are sent even if their Limiter is no longer referred to. */
  static readonly #busy = new Set<Backlog>()
  readonly #timeoutMs: number
  readonly #onDropped: OnDropped
  readonly #kept = new Map<string, Charge>()
  /** The charges that depend on a late reply, each with the end of its wait. */
  readonly #inDoubt = new Map<Charge, Promise<void>>()
  #flushDue = false
  #triedBeforeExit = false
  #closed = false

  /** timeoutMs is how long the store may take for a charge that nobody waits for. */
  constructor(timeoutMs: number, onDropped: OnDropped) {
    this.#timeoutMs = timeoutMs
    this.#onDropped = onDropped
  }

  get isEmpty(): boolean {
    return this.#kept.size + this.#inDoubt.size === 0
  }

  /** Resolves to the store's reply. If it rejects, the charge is kept, or reported as dropped. */
  async send(charge: Charge, agoMs: number, timeoutMs: number): Promise<unknown> {
    this.#triedBeforeExit = false
    return this.#deliver(charge, agoMs, timeoutMs)
  }

  keep(charge: Charge): void {
    this.#triedBeforeExit = false
    this.#add(charge)
  }

  /** Calls then with the late reply on which a charge depends, unless the charge is given up first. */
  awaitReply(charge: Charge, call: Unanswered, then: (late: LateReply) => void): void {
    this.#inDoubt.set(charge, call.late.then(late => {
      if (this.#inDoubt.delete(charge)) then(late)
      this.#update()
    }))
    this.#update()
  }

  drop({ name, tokens }: Tokens, cause: StoreError): void {
    if (tokens !== 0) this.#onDropped(name, tokens, cause)
  }

  dropLost(tokens: Tokens): void {
    this.drop(tokens, new StoreError('DISCONNECTED', 'a reply was lost, so the store may or may not have them'))
  }

  /** Forgets the charges of an account that is reset. */
  forget(account: string): void {
    for (const [id, charge] of this.#kept) if (charge.account === account) this.#kept.delete(id)
    for (const charge of this.#inDoubt.keys()) if (charge.account === account) this.#inDoubt.delete(charge)
    this.#update()
  }

  /** Makes one attempt to send everything, which keeps the process alive. */
  async finish(): Promise<void> {
    const late = new Promise<void>(resolve => {
      const cancel = deadline(this.#timeoutMs, true, resolve)
      void Promise.all(this.#inDoubt.values()).then(cancel).then(resolve)
    })
    const reachable = await this.flush(true)
    await late
    if (reachable) await this.flush(true)
  }

  /** Drops what is left, and all that is kept from now on. */
  close(reason = 'the Limiter was closed'): void {
    this.#closed = true
    const left = [...this.#kept.values(), ...this.#inDoubt.keys()]
    this.#kept.clear()
    this.#inDoubt.clear()
    this.#update()
    // The log has only the first of these, so that must tell how many there are.
    const cause = new StoreError('CLOSED', `${reason} while charges waited for the store, ${left.length} in all`)
    for (const charge of left) this.drop(charge, cause)
  }

  /** Sends charges until none is left or a batch gets nowhere, and reports whether none is left. */
  async flush(last = false): Promise<boolean> {
    for (let progress = true; progress && this.#kept.size > 0;) {
      const batch: Promise<boolean>[] = []
      for (const [id, charge] of this.#kept) {
        if (batch.push(this.#sendKept(id, charge, last)) === FLUSH_BATCH) break
      }
      progress = (await Promise.all(batch)).includes(true)
    }
    this.#update()
    return this.#kept.size === 0
  }

  /** Reports whether the charge is done with. It stays kept, and can grow, until the store answers. */
  async #sendKept(id: string, charge: Charge, last: boolean): Promise<boolean> {
    const left = () => charge.left(charge.tokens, charge.at, Date.now())
    let failure: StoreError | undefined
    try {
      // The charge itself must not try the store, since it cannot be repeated if it gets no reply.
      const probe = { timeoutMs: this.#timeoutMs, background: !last, probes: last ? 'always' as const : undefined }
      if (left() !== 0) await charge.send(0, 0, probe)
    } catch (error) {
      failure = error as StoreError
    }
    if (this.#kept.get(id) !== charge) return true
    this.#kept.delete(id)
    const tokens = left()
    if (failure instanceof Rejection) {
      this.drop(charge, failure)
    } else if (tokens === 0) {
      this.#expire(charge)
    } else if (failure) {
      this.#kept.set(id, charge) // at the end, so that the charges for other nodes get their turn
      return false
    } else {
      const now = Date.now()
      const due = tokens === charge.tokens ? charge : { ...charge, tokens, at: now }
      return this.#deliver(due, Math.max(0, now - due.at), this.#timeoutMs).then(() => true, () => false)
    }
    return true
  }

  async #deliver(charge: Charge, agoMs: number, timeoutMs: number): Promise<unknown> {
    const keepUnlessRejected = (error: unknown) => {
      if (error instanceof Rejection) this.drop(charge, error)
      else if (error) this.#add(charge)
    }
    try {
      return await charge.send(charge.tokens, agoMs, { timeoutMs, probes: 'never' })
    } catch (error) {
      if (error instanceof Unanswered) {
        this.awaitReply(charge, error, late => {
          if (late) keepUnlessRejected(late.error)
          else this.dropLost(charge)
        })
      } else {
        keepUnlessRejected(error)
      }
      throw error
    }
  }

  #add(charge: Charge): void {
    if (charge.tokens === 0) return
    const id = `${charge.account} ${charge.group}`
    const sum = this.#kept.get(id)
    if (this.#closed) {
      this.drop(charge, closedError())
    } else if (sum) {
      this.#addUp(sum, charge)
    } else if (this.#kept.size >= MAX_KEPT_CHARGES) {
      this.drop(charge, new StoreError('FULL', 'too many keys have charges that wait for the store'))
    } else {
      this.#kept.set(id, { ...charge })
      this.#update()
    }
  }

  /** A sum has the age of its oldest part, unless some of its tokens have ceased to count. */
  #addUp(sum: Charge, charge: Charge): void {
    const now = Date.now()
    const left = sum.left(sum.tokens, sum.at, now)
    if (left === 0) this.#expire(sum)
    if (left === sum.tokens && left !== 0) sum.at = Math.min(sum.at, charge.at)
    else sum.at = left === 0 ? charge.at : now
    sum.tokens = Math.max(-sum.most, Math.min(left + charge.tokens, sum.most))
  }

  /** A refund that comes too late costs the caller nothing, so it does not count as dropped. */
  #expire(charge: Charge): void {
    if (charge.tokens > 0) this.drop(charge, new StoreError('EXPIRED', 'they ceased to count before the store was back'))
  }

  /** Has the timer run, and the end of the process watched, only while there are charges. */
  #update(): void {
    const busy = Backlog.#busy
    if (this.isEmpty) {
      if (busy.delete(this) && busy.size === 0) process.off('beforeExit', Backlog.#beforeExit).off('exit', Backlog.#atExit)
      return
    }
    if (busy.size === 0) process.on('beforeExit', Backlog.#beforeExit).on('exit', Backlog.#atExit)
    busy.add(this)
    if (this.#flushDue || this.#kept.size === 0) return
    this.#flushDue = true
    setTimeout(() => void this.flush().then(() => {
      this.#flushDue = false
      this.#update()
    }), FLUSH_INTERVAL_MS).unref()
  }

  static readonly #beforeExit = (): void => {
    for (const backlog of Backlog.#busy) {
      if (!backlog.#triedBeforeExit) void backlog.finish()
      backlog.#triedBeforeExit = true
    }
  }

  static readonly #atExit = (): void => {
    for (const backlog of Backlog.#busy) backlog.close('the process ended')
  }
}
