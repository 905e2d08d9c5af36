// Asks the store for the limits of a policy or plan that its replies do not tell, since the callers
// have assignments or name other plans. An outage then finds them known.
import { randomUUID } from 'node:crypto'
import type { StoreError } from './error.js'
import { policyIdentity } from './key.js'
import type { PolicyItem } from './limits.js'
import type { Parts } from './parts.js'
import { MAX_PLANS, type Plans } from './plans.js'
import { Table } from './table.js'

/** Makes a caller without assignments, which still fits the ACL key patterns of the real one. */
const NOBODY = ':cellserver-nobody'
/** How long limits count as current. */
const CURRENT_MS = 1000
/** How long a policy is left alone after NOPERM. */
const DENIED_MS = 60_000

type OnReply = (policy: string, argument: string, reply: unknown) => void

export class Learner {
  readonly #parts: Parts
  readonly #plans: Plans
  readonly #onReply: OnReply
  /** By the policy with its plan. */
  readonly #askedAt = new Table<number>(MAX_PLANS, at => at)
  /** By the policy. */
  readonly #deniedAt = new Table<number>(MAX_PLANS, at => at)

  constructor(parts: Parts, plans: Plans, onReply: OnReply) {
    this.#parts = parts
    this.#plans = plans
    this.#onReply = onReply
  }

  /** Returns at once. With bySettle, it uses the command that also takes a policy on requests in flight. */
  refresh(item: PolicyItem, bySettle: boolean, now: number): void {
    this.#refresh(item, item.argument, bySettle, now)
    if (item.argument !== item.name) this.#refresh(item, item.name, bySettle, now)
  }

  #refresh({ id, name }: PolicyItem, argument: string, bySettle: boolean, now: number): void {
    const isCurrent = isWithin(CURRENT_MS, this.#plans.toldAt(argument), now)
    if (isCurrent || isWithin(CURRENT_MS, this.#askedAt.get(argument), now)) return
    if (isWithin(DENIED_MS, this.#deniedAt.get(name), now)) return
    this.#askedAt.set(argument, now)

    // A cost of 0 stores nothing.
    const triple = [policyIdentity(id + NOBODY), argument, '0']
    const command = bySettle ? { command: 'cl.settle', args: [randomUUID(), '1', '0', ...triple] } : { command: 'cl.charge', args: triple }
    const { store, outbox: { timeoutMs } } = this.#parts
    store?.send({ ...command, key: triple[0], timeoutMs, background: true, probes: 'never', optional: true })
      .then(reply => { this.#onReply(name, argument, reply) })
      .catch((error: unknown) => { if ((error as StoreError).code === 'NOPERM') this.#deniedAt.set(name, Date.now()) })
  }
}

function isWithin(ms: number, at: number | undefined, now: number): boolean {
  return at !== undefined && Math.abs(now - at) < ms
}
