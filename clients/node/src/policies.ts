// Calls that name the server's policies, and what is remembered of those for an outage.
import { decide, type Decision, type Status } from './decision.js'
import type { StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { keyOf, policyIdentity, storedKey } from './key.js'
import type { FailureMode, PolicyItem } from './limits.js'
import { type Counter, type LocalCounts, statusOf } from './local.js'
import { parseRule, type Rule } from './rule.js'
import type { Store } from './store.js'
import { Table } from './table.js'

type LimitReply = [
  policy: string, name: string, rule: string, fail: FailureMode, shadow: number,
  ...figures: Figures, assigned: number,
]
const RETRY_AFTER = 8
const ASSIGNED = 10

type Reply = [status: number, decisive: number, retryAfterMs: number, limits: LimitReply[]]
const OVER_LIMIT = 1
const BLOCKED = 2

/** What a reply said of one policy. An exempt identity has no limits. */
interface Terms {
  limits: { name: string; rule: Rule; fail: FailureMode }[]
  blockedUntil: number
}

/** Bounds the plans that are remembered, since a plan may come from a request. */
const MAX_PLANS = 1000
/** Begins the keys of local counts. No prefix of stored keys has braces. */
const LOCAL_PREFIX = '{}'

export class Policies {
  readonly #store: Store
  readonly #local: LocalCounts
  /** For identities with assignments or a ban. */
  readonly #byIdentity: Table<Terms>
  /** For other identities. One customer's assignments must not apply to them. */
  readonly #byPlan = new Table<Terms>(MAX_PLANS, () => 0)

  constructor(store: Store, local: LocalCounts, maxKeys: number) {
    this.#store = store
    this.#local = local
    this.#byIdentity = new Table(maxKeys, (terms, now) => (terms.blockedUntil > now ? 2 : 1))
  }

  /** Reports whether an outage would have the call refused. */
  failsClosed(id: string, items: PolicyItem[]): boolean {
    return items.some(item => (this.#terms(id, item)?.limits ?? [item]).some(({ fail }) => fail === 'closed'))
  }

  async send(command: 'cl.check' | 'cl.charge', id: string, items: PolicyItem[], timeoutMs: number): Promise<Decision> {
    const args = [policyIdentity(id)], charge = command === 'cl.charge'
    for (const { argument, cost } of items) args.push(argument, `${cost}`)
    try {
      return this.#read(id, items, (await this.#store.send({ command, args, timeoutMs })) as Reply, charge)
    } catch (error) {
      return decide(id, this.#decideLocally(id, items, charge), error as StoreError)
    }
  }

  #read(id: string, items: PolicyItem[], reply: Reply, charge: boolean): Decision {
    const [verdict, index, retryAfterMs, rows] = reply, now = Date.now(), wait = waitOf(retryAfterMs)
    const decisiveRow = rows[index], statuses: Status[] = []
    // The reply does not say that a ban begins, but no limit accounts for its wait. Any policy that
    // has refused may be the one that bans.
    const banBegins = verdict === OVER_LIMIT && !charge && retryAfterMs > (decisiveRow?.[RETRY_AFTER] ?? Infinity)
    let decisive: Status | undefined
    for (const item of items) {
      const terms: Terms = { limits: [], blockedUntil: 0 }
      const own = rows.filter(row => row[0] === item.name)
      for (const row of own) {
        const [policy, name, text, fail, shadow] = row
        if (shadow) continue
        const limit = { name: `${policy}/${name}`, rule: parseRule(text), fail }
        const counter = counterOf(id, limit, item.cost)
        const status = readFigures(counter, row.slice(5, 10) as Figures, 1)
        const need = charge ? 1 : Math.max(item.cost, 1)
        if (fail === 'local') this.#local.remember(counter.key, limit.rule, status, need, now)
        if (row === decisiveRow) decisive = status
        terms.limits.push(limit)
        statuses.push(status)
      }
      const usual = own.length > 0 && !own.some(row => row[ASSIGNED])
      if (usual) this.#byPlan.set(item.argument, terms)
      const blocked = verdict === BLOCKED
        ? !decisiveRow || own.includes(decisiveRow)
        : banBegins && own.some(([, , , , shadow, limited]) => limited && !shadow)
      const blockedUntil = blocked ? now + (wait || Infinity) : 0
      if (blockedUntil || !usual) this.#byIdentity.set(keyOf('', id, item.name), { ...terms, blockedUntil })
      else if (!this.#byIdentity.isEmpty) this.#byIdentity.delete(keyOf('', id, item.name))
    }
    if (verdict === BLOCKED) {
      return decide(id, [blockOf(decisiveRow?.[0] ?? items[0]?.name ?? '', 'store', wait)])
    }
    const decision = decide(id, statuses, undefined, decisive)
    if (decision.overLimit) decision.retryAfterMs = wait
    return decision
  }

  #decideLocally(id: string, items: PolicyItem[], charge: boolean): Status[] {
    const now = Date.now(), counters: Counter[] = []
    for (const item of items) {
      const terms = this.#terms(id, item), wait = (terms?.blockedUntil ?? 0) - now
      if (wait > 0 && !charge) return [blockOf(item.name, 'local', wait === Infinity ? 0 : wait)]
      const { rule, fail, cost } = item
      const limits = terms?.limits ?? (rule && [{ name: `${item.name}/fallback`, rule, fail }])
      counters.push(...(limits?.map(limit => counterOf(id, limit, cost)) ?? [{ ...item, key: '', least: 1 }]))
    }
    return this.#local.decide(counters, charge, now)
  }

  #terms(id: string, item: PolicyItem): Terms | undefined {
    const own = this.#byIdentity.isEmpty ? undefined : this.#byIdentity.get(keyOf('', id, item.name))
    return own ?? this.#byPlan.get(item.argument)
  }
}

function counterOf(id: string, { name, rule, fail }: Terms['limits'][number], cost: number): Counter {
  return { name, rule, fail, cost, least: 1, key: storedKey(LOCAL_PREFIX, id, name, rule) }
}

function blockOf(name: string, source: 'store' | 'local', retryAfterMs: number): Status {
  return { ...statusOf({ name, rule: undefined, cost: 0, fail: 'closed' }, source), exceeded: true, retryAfterMs }
}
