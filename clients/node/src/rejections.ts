// Remembers the policies that the store rejects, so that a call can leave them out.
import { needsReserve, rejectedPolicy, type StoreError } from './error.js'
import { policyIdentity } from './key.js'
import { isPolicy, type Item } from './limits.js'
import type { Parts } from './parts.js'
import { Table } from './table.js'

/** After how long a rejection is checked again, and for how long it is believed. */
const PROBE_INTERVAL_MS = 1000
const VALID_MS = 10_000
/** A name may come from a request. */
const MAX_POLICIES = 64

export class Rejections {
  readonly #parts: Parts
  readonly #known = new Table<{ error: StoreError; at: number }>(MAX_POLICIES, ({ at }) => at)

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Reports whether the error is the rejection of a policy. */
  note(error: StoreError): boolean {
    const name = rejectedPolicy(error)
    if (name) this.#known.set(name, { error, at: Date.now() })
    return Boolean(name)
  }

  /** Has the next call ask the store about the policies whose mistakes would refuse it, so that a fix works at once. */
  retryMistakes(items: Item[]): void {
    if (this.#known.isEmpty) return
    for (const item of items) if (isPolicy(item) && item.fail !== 'open' && this.#parts.mistakes.of(item)) this.#known.delete(item.name)
  }

  /** Returns the error that the store has for it. A probe checks that now and then, and nobody waits. */
  of(item: Item, reserving: boolean): StoreError | undefined {
    const known = this.#known.isEmpty || !isPolicy(item) ? undefined : this.#known.get(item.name)
    if (!known || (reserving && needsReserve(known.error))) return undefined
    const age = Math.abs(Date.now() - known.at)
    const forget = () => { this.#known.delete(item.name) }
    if (age >= VALID_MS) {
      forget()
      return undefined
    }
    if (age >= PROBE_INTERVAL_MS) {
      known.at = Date.now()
      const { store, outbox: { timeoutMs } } = this.#parts
      store?.send({ command: 'cl.check', args: [policyIdentity(item.id), item.name, '0'], timeoutMs, background: true })
        .then(forget, (error: unknown) => { if (!this.note(error as StoreError)) forget() })
    }
    return known.error
  }
}
