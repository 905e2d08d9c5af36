// Checks and charges, in the store or in this process, for rules and policies alike. An account is
// one caller's usage of one rule or policy.
import { createHash } from 'node:crypto'
import { DAY_MS } from './calendar.js'
import { keepCharge, keepUncounted, sendCharge } from './charges.js'
import type { Command } from './resp.js'
import { decide, type Decision, type Status } from './decision.js'
import { lacksCommand, Mistake, needsReserve, needsReserveError, NoRoom, type StoreError, Unanswered } from './error.js'
import type { Kind, OnFailure, Waiting } from './kind.js'
import { isPolicy, type Item, type Limited, type LimitItem } from './limits.js'
import { type Counter, overZero } from './local.js'
import type { Parts } from './parts.js'
import { Policies, type Reply } from './policies.js'
import { Rules } from './rules.js'
import { Settlement } from './settlement.js'
import type { Store } from './store.js'
import { Table } from './table.js'
import { performance } from './timers.js'

/** How long the store remembers the ID of a charge. Senders of webhooks retry for as long. */
const ID_TTL_MS = 3 * DAY_MS

export class Accounts {
  readonly rules: Rules
  readonly policies: Policies
  readonly #parts: Parts
  /** When the IDs of the latest charges were first seen. */
  readonly #ids: Table<number>

  constructor(parts: Parts, prefix: string, maxKeys: number) {
    this.#parts = parts
    this.rules = new Rules(parts, prefix)
    this.policies = new Policies(parts, maxKeys)
    this.#ids = new Table(maxKeys, seenAt => seenAt)
  }

  kindOf(item: Item): Kind<Item> {
    return isPolicy(item) ? this.policies : this.rules
  }

  /** Sends the plain check for limits of one caller and kind. */
  ask(
    store: Store, id: string, items: Item[], timeoutMs: number, onFailure: OnFailure = rethrow, waiting?: Waiting,
  ): Promise<Decision> {
    return this.catchUp(items, timeoutMs, waiting)?.then(
      leftMs => this.#ask(store, id, items, leftMs, onFailure, waiting),
      (error: unknown) => onFailure(id, items, error as StoreError, timeoutMs, waiting),
    ) ?? this.#ask(store, id, items, timeoutMs, onFailure, waiting)
  }

  /**
   * Sends what an outage has left in the outbox for the limits of a command, which would otherwise find
   * tokens that are spent. It resolves to the time left for the command, or returns nothing if it can go at once.
   */
  catchUp(items: Item[], timeoutMs: number, waiting: Waiting | undefined): Promise<number> | undefined {
    const { outbox } = this.#parts
    if (!outbox.isBehind) return undefined
    const dueAt = performance.now() + timeoutMs
    return outbox.sendFirst(items.map(item => this.kindOf(item).account(item)), { timeoutMs, signal: waiting?.signal })
      // Connecting may have taken all the time, and does not count against any call.
      ?.then(() => Math.ceil(Math.max(dueAt - performance.now(), timeoutMs / 2)))
  }

  /** Returns the end of a CL.MCHECK or CL.RESERVE. */
  triples(items: Item[]): (string | Buffer)[] {
    const words: (string | Buffer)[] = []
    for (const item of items) words.push(...this.kindOf(item).words(item), `${item.cost}`)
    return words
  }

  /** Reads the reply to a command of triples. */
  readTriples(id: string, items: Item[], reply: Reply, charge: boolean): Decision {
    return this.policies.read(id, items, reply, charge, (item, figures) => this.rules.read(item, figures, charge))
  }

  /** Decides by the failure modes. Without an error, there is no store. A Mistake concerns the whole call. */
  decideLocally(id: string, items: Item[], reserving: boolean, error?: StoreError): Decision {
    const { local, mistakes } = this.#parts
    const now = Date.now()
    const policies = items.filter(isPolicy)
    if (!reserving && policies.some(item => this.policies.hasPlaces(item) || (error && needsReserve(error)))) {
      this.#warnOfPlaces()
    }
    if (error instanceof Mistake) {
      return decide(id, local.decide(items.flatMap(item => this.#counters(item, item.cost, reserving, error)), false, now), error)
    }
    if (error) mistakes.failed(items, error)
    if (error instanceof NoRoom) this.policies.learn(items, reserving)
    const block = this.policies.blockOf(policies, now)
    const counters = items.flatMap(item => this.#counters(item, item.cost, reserving))
    const statuses = block ? [block] : local.decide(counters, false, now)
    const mistake = items.map(item => mistakes.of(item)).find(Boolean)
    return decide(id, statuses, mistake ?? error ?? this.policies.needsFallback(policies, reserving))
  }

  /**
   * Has the store get the usage of long limits, after the failure modes have allowed a whole check.
   * error is that of the limits' command. With isPlain, that command has left out unlimited rules.
   */
  chargeLater(items: Item[], error: StoreError, isPlain: boolean): void {
    const { store, outbox, mistakes } = this.#parts
    if (!store) return
    for (const item of items) {
      const kind = this.kindOf(item)
      if (item.cost === 0 || !kind.isLong(item) || this.policies.hasPlaces(item) || mistakes.of(item)) continue
      const charge = kind.charge(store, item, item.cost, Date.now())
      if (isPlain && isUnlimited(item) && error instanceof Unanswered) keepCharge(outbox, charge)
      else keepUncounted(outbox, charge, error)
    }
  }

  chargeLocally(item: Item, tokens: number, agoMs: number): Status[] {
    return this.#parts.local.decide(this.#counters(item, tokens, false), true, Date.now(), agoMs)
  }

  /** With an ID, the store and the local counts each take the charge only once. */
  async charge(item: Item, tokens: number, timeoutMs: number, agoMs = 0, id?: string): Promise<Decision> {
    const { store, outbox } = this.#parts
    if (!isCounted(item)) return decide(item.id, [])
    if (isZero(item)) return decide(item.id, [overZero(item)])
    const kind = this.kindOf(item)
    const at = Date.now() - agoMs
    const ticket = id && createHash('sha256').update(`${item.name}\n${id}`).digest('hex').slice(0, 32)
    let error: StoreError | undefined
    try {
      if (store && ticket) return await this.#chargeOnce(store, item, tokens, ticket, at, timeoutMs)
      if (store) {
        const reply = await sendCharge(outbox, kind.charge(store, item, tokens, at), agoMs, timeoutMs)
        return kind.readCharge(item, tokens, reply)
      }
    } catch (cause) {
      error = cause as StoreError
    }
    if (error instanceof NoRoom) this.policies.learn([item], Boolean(ticket))
    if (this.policies.hasPlaces(item) || (error && needsReserve(error))) this.#warnOfPlaces()
    const counts = !ticket || (!(error && lacksCommand(error)) && this.#isNew(item, ticket))
    const statuses = this.chargeLocally(item, counts ? tokens : 0, agoMs)
    return decide(item.id, statuses, error ?? this.policies.needsFallback([item].filter(isPolicy), false))
  }

  /** Forgets what this process has counted and kept, and returns the command for the store. */
  reset(item: Item): Command {
    const kind = this.kindOf(item)
    this.#parts.local.forget(kind.account(item))
    this.#parts.outbox.forget(kind.account(item))
    return kind.reset(item)
  }

  #ask(
    store: Store, id: string, items: Item[], timeoutMs: number, onFailure: OnFailure, waiting: Waiting | undefined,
  ): Promise<Decision> {
    return items.some(isUnlimited)
      ? this.#askWithUnlimited(store, id, items as LimitItem[], timeoutMs, waiting)
        .catch((error: unknown) => onFailure(id, items, error as StoreError, timeoutMs, waiting))
      : this.kindOf(items[0] as Item).ask(store, id, items, timeoutMs, onFailure, waiting)
  }

  /** Counting locally would hide a mistake in the setup, and so let each process grant the whole limit for ever. */
  #counters(item: Item, tokens: number, reserving: boolean, mistake = this.#parts.mistakes.of(item)): Counter[] {
    const kind = this.kindOf(item)
    return mistake ? kind.counters(failingClosed(item), tokens, reserving).map(failingClosed) : kind.counters(item, tokens, reserving)
  }

  async #chargeOnce(store: Store, item: Item, cost: number, name: string, at: number, timeoutMs: number): Promise<Decision> {
    const { outbox } = this.#parts
    const kind = this.kindOf(item)
    const account = kind.account(item)
    const [caller, limit] = kind.words(item)
    const entry = { name: item.name, account, caller, limit, cost, taken: 0, atStake: cost }
    const ticket = { name, ttlMs: ID_TTL_MS, resendMs: DAY_MS, endsAt: Date.now() + DAY_MS }
    const reply = await new Settlement(store, outbox, ticket, [entry], at).send(timeoutMs) as Reply
    const decision = this.readTriples(item.id, [{ ...item, cost }], reply, true)
    if (this.policies.hasPlaces(item)) { // CL.SETTLE accepts such a policy, and charges nothing
      const error = needsReserveError(item.name)
      outbox.report(item.name, cost, error)
      throw error
    }
    this.#isNew(item, name)
    return decision
  }

  /** Remembers the ticket of a charge with an ID, and reports whether it was unknown. */
  #isNew(item: Item, ticket: string): boolean {
    const key = `${ticket} ${this.kindOf(item).account(item)}`
    const now = Date.now()
    if (now < (this.#ids.get(key) ?? -Infinity) + ID_TTL_MS) return false
    this.#ids.set(key, now)
    return true
  }

  /** CL.MTHROTTLE has no unlimited rules, so they are charged once the call is allowed. */
  async #askWithUnlimited(
    store: Store, id: string, items: LimitItem[], timeoutMs: number, waiting: Waiting | undefined,
  ): Promise<Decision> {
    const limited = items.filter(item => !isUnlimited(item))
    const decision = limited.length > 0 ? await this.rules.ask(store, id, limited, timeoutMs, rethrow, waiting) : decide(id, [])
    if (!decision.allowed) return decision
    const unlimited = items.filter(item => isUnlimited(item) && item.cost > 0)
    const charges = await Promise.all(unlimited.map(item => this.charge(item, item.cost, timeoutMs)))
    return { ...decision, error: charges.find(charge => charge.error)?.error }
  }

  #warnOfPlaces(): void {
    this.#parts.log.once('places', 'a policy that limits requests in flight needs reserve, '
      + 'since check, wait, charge and rateLimit could never free a place. To wait for one, give reserve the option waitMs')
  }
}

function failingClosed<L extends Limited>(limit: L): L {
  return limit.fail === 'local' ? { ...limit, fail: 'closed' } : limit
}

function rethrow(_id: string, _items: Item[], error: StoreError): never {
  throw error
}

/** A rule of 0 refuses without the store. */
export function isZero(item: Item): boolean {
  return !isPolicy(item) && item.rule.count === 0
}

export function isUnlimited(item: Item): boolean {
  return !isPolicy(item) && item.rule.unlimited
}

/** A bucket's key has its rate, so no other rule could find the count of an unlimited one. */
export function isCounted(item: Item): boolean {
  return !isUnlimited(item) || item.rule?.algorithm !== 'bucket'
}
