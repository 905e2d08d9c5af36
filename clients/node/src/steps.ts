// Decides a reservation, or a check with several callers or kinds of limits. That takes one command
// on a single server, and one for each hash slot in a cluster.
import { type Accounts, isCounted } from './accounts.js'
import { decide, type Decision, type Status } from './decision.js'
import { lacksCommand, type StoreError } from './error.js'
import type { Waiting } from './kind.js'
import { inOrder, isPolicy, type Item } from './limits.js'
import type { Parts } from './parts.js'
import { Rejections } from './rejections.js'
import { limitsPlaces } from './rule.js'
import { type Call, Step } from './step.js'
import type { Store } from './store.js'
import { slotOf } from './topology.js'

/** How long a command that the store lacks is not tried. */
const RETRY_COMMAND_MS = 10_000

export interface Outcome {
  decision: Decision
  /** The steps to settle. A call that is refused has none. */
  steps: Step[]
}

/** The limits of a step that is yet to be taken. */
interface Group {
  items: Item[]
  /** It uses the commands that every release has. */
  plain?: boolean
  /** The store would answer so, and is not asked. */
  rejection?: StoreError
}

export class Steps {
  readonly rejections: Rejections
  readonly #parts: Parts
  readonly #accounts: Accounts
  /** When the store was last found to lack a command. */
  readonly #lackedAt = new Map<string, number>()

  constructor(parts: Parts, accounts: Accounts) {
    this.rejections = new Rejections(parts)
    this.#parts = parts
    this.#accounts = accounts
  }

  /**
   * Takes from all limits or from none: the first refusal stops the other steps, and the earlier
   * ones are given back. With a failure, the store is not asked.
   */
  async decide(
    id: string, all: Item[], reserving: boolean, timeoutMs: number, failure?: StoreError, waiting?: Waiting,
  ): Promise<Outcome> {
    const { store } = this.#parts
    const items = all.filter(isCounted)
    if (items.length === 0) return { decision: decide(id, []), steps: [] }
    const call = { parts: this.#parts, accounts: this.#accounts, id, reserving, timeoutMs, waiting, lacks: this.#noteLack }
    if (store && !failure) return this.#ask(store, call, items)
    const step = new Step(call, items)
    const decision = step.decideLocally(failure)
    return { decision, steps: decision.allowed ? [step] : [] }
  }

  async #ask(store: Store, call: Call, items: Item[]): Promise<Outcome> {
    const isCluster = await store.isCluster()
    let queue = this.#setApart({ items }, call)
    if (isCluster && items.length > 1) queue = queue.flatMap(group => (group.rejection ? [group] : this.#bySlot(group)))
    const steps: Step[] = []
    const passed: Decision[] = []
    for (let group = queue.shift(); group; group = queue.shift()) {
      const step = new Step(call, group.items)
      const decision = await this.#take(store, call, step, group, call.reserving || queue.length > 0)
      if (Array.isArray(decision)) {
        queue.unshift(...decision)
        continue
      }
      if (!decision.allowed) {
        if (call.reserving || !group.plain) void step.cancel() // a store that was only slow may yet take it
        await Promise.all(steps.map(earlier => earlier.cancel()))
        return { decision: inOrder(refusal(passed, decision), items), steps: [] }
      }
      steps.push(step)
      passed.push(decision)
    }
    const decision = combine(call.id, passed)
    return { decision: passed.length > 1 ? inOrder(decision, items) : decision, steps }
  }

  /** Decides on a step, or returns the groups to take in its place. */
  async #take(store: Store, call: Call, step: Step, group: Group, hasTicket: boolean): Promise<Decision | Group[]> {
    if (group.rejection) return step.decideLocally(group.rejection)
    const command = hasTicket ? 'cl.reserve' : 'cl.mcheck'
    if (!group.plain && (this.#lacks(command) || (hasTicket && this.#lacks('cl.settle')))) return this.#byPlainCheck(group)
    try {
      return await (group.plain ? step.check(store) : hasTicket ? step.reserve(store) : step.mcheck(store))
    } catch (cause) {
      const error = cause as StoreError
      if (!group.plain && lacksCommand(error)) {
        this.#noteLack(command, error)
        return this.#byPlainCheck(group)
      }
      const instead = error.code === 'CROSSSLOT' ? this.#bySlot(group) : this.rejections.note(error) ? this.#setApart(group, call) : []
      return instead.length > 1 ? instead : step.decideLocally(error)
    }
  }

  /** Splits off the policies that the store rejects. They go first, since undoing them takes no round trip. */
  #setApart(group: Group, { reserving }: Call): Group[] {
    const { items } = group
    const errors = items.length > 1 ? items.map(item => this.rejections.of(item, reserving)) : []
    const rejection = errors.find(Boolean)
    if (!rejection || errors.every(Boolean)) return [group]
    return [{ items: items.filter((_, i) => errors[i]), rejection }, { ...group, items: items.filter((_, i) => !errors[i]) }]
  }

  #bySlot(group: Group): Group[] {
    return groupBy(group, item => slotOf(this.#accounts.kindOf(item).words(item)[0]))
  }

  /** A check of a policy on requests in flight fails, which must not keep the others from the store. */
  #byPlainCheck(group: Group): Group[] {
    return groupBy({ ...group, plain: true }, item => `${isPolicy(item)} ${this.#accounts.policies.hasPlaces(item)} ${item.id}`)
  }

  #lacks(command: string): boolean {
    return Math.abs(Date.now() - (this.#lackedAt.get(command) ?? Infinity)) < RETRY_COMMAND_MS
  }

  readonly #noteLack = (command: string, error: StoreError): void => {
    this.#lackedAt.set(command, Date.now())
    this.#parts.log.once('tickets', 'the store lacks CL.MCHECK, CL.RESERVE or CL.SETTLE, so calls use plain checks and '
      + `charges, which are less exact. Upgrade it, or allow its ACL user these commands: ${error.message}`)
  }
}

/** Returns one decision for the steps of a call, or for the charges of its limits. */
export function combine(id: string, decisions: Decision[]): Decision {
  const alone = decisions.length === 1 ? decisions[0] : decisions.find(decision => decision.blocked)
  const error = decisions.find(decision => decision.error)?.error
  return alone ? { ...alone, key: id, error } : decide(id, decisions.flatMap(decision => decision.limits), error)
}

/** Adds the limits of the earlier steps to a refusal, with the tokens that they have got back. */
function refusal(passed: Decision[], refused: Decision): Decision {
  if (refused.blocked) return refused
  const restore = (status: Status): Status => {
    if (status.source === 'fail_open') return status
    const tokens = limitsPlaces(status.rule) ? 1 : status.cost
    return { ...status, remaining: Math.min(status.limit, status.remaining + tokens) }
  }
  return { ...refused, limits: [...passed.flatMap(decision => decision.limits).map(restore), ...refused.limits] }
}

/** The groups are in the order in which their keys first appear. */
function groupBy(whole: Group, keyOf: (item: Item) => unknown): Group[] {
  const groups = new Map<unknown, Item[]>()
  for (const item of whole.items) {
    const key = keyOf(item)
    groups.set(key, [...(groups.get(key) ?? []), item])
  }
  return [...groups.values()].map(items => ({ ...whole, items }))
}
