// What the store's replies have said of policies, for deciding in an outage.
import { keyEnd, keyOf, keyStart } from './key.js'
import type { FailureMode, PolicyItem } from './limits.js'
import type { LocalCounts } from './local.js'
import type { Rule } from './rule.js'
import { Table } from './table.js'

export interface PolicyLimit {
  name: string
  rule: Rule
  fail: FailureMode
  /** Follows the caller in the key of its local count. */
  keyEnd: string
}

/** What a reply said of one policy. An exempt identity has no limits. */
export interface Terms {
  policy: string
  /** The policy with its plan, as the call named it. */
  argument: string
  /** When the reply came. */
  at: number
  limits: PolicyLimit[]
  /** The rules of its shadow and unlimited limits, which refuse nothing but take charges. */
  shadows: string[]
  /** Whether they are one identity's, and must not apply to others. */
  assigned: boolean
}

export interface Block {
  until: number
  /** A reset ends a ban, and no other block. */
  isBan: boolean
}

/** Bounds the plans that are remembered, since a plan may come from a request. */
export const MAX_PLANS = 1000
/** Begins the keys of local counts. No prefix of stored keys has braces. */
const LOCAL_PREFIX = '{}'

export class Plans {
  readonly #local: LocalCounts
  /** For identities with assignments or a ban. */
  readonly #byIdentity: Table<{ terms: Terms; block: Block | undefined }>
  /** For other identities, by the policy with its plan. A flood of plans displaces no policy's own limits. */
  readonly #byPlan = new Table<Terms>(MAX_PLANS, terms => Number(terms.argument === terms.policy))

  constructor(local: LocalCounts, maxKeys: number) {
    this.#local = local
    this.#byIdentity = new Table(maxKeys, ({ block }, now) => (block && block.until > now ? 2 : 1))
  }

  remember(id: string, item: PolicyItem, terms: Terms, block: Block | undefined): void {
    this.rememberPlan(terms)
    if (block ?? terms.assigned) this.#byIdentity.set(keyOf('', id, item.name), { terms, block })
    else if (!this.#byIdentity.isEmpty) this.#byIdentity.delete(keyOf('', id, item.name))
  }

  rememberPlan(terms: Terms): void {
    if (!terms.assigned) this.#byPlan.set(terms.argument, terms)
  }

  /** Returns when a reply last told the limits of a policy with its plan. */
  toldAt(argument: string): number | undefined {
    return this.#byPlan.get(argument)?.at
  }

  /** Returns the caller's assignments, or else the call's plan, the caller's last one, or the policy's own limits. */
  terms(id: string, item: PolicyItem): Terms | undefined {
    const own = this.#own(id, item)?.terms
    return own?.assigned ? own : this.#byPlan.get(item.argument) ?? own ?? this.#lastPlan(id, item) ?? this.#byPlan.get(item.name)
  }

  blockedUntil(id: string, item: PolicyItem): number {
    return this.#own(id, item)?.block?.until ?? 0
  }

  /** Forgets a caller's ban, and its counts under every plan. */
  reset(id: string, item: PolicyItem): void {
    const own = this.#own(id, item)
    if (own?.block?.isBan) own.block = undefined
    for (const terms of [...this.#plansOf(item), ...(own ? [own.terms] : [])]) {
      for (const limit of terms.limits) this.#local.forget(localKey(id, limit))
    }
  }

  #own(id: string, item: PolicyItem): { terms: Terms; block: Block | undefined } | undefined {
    return this.#byIdentity.isEmpty ? undefined : this.#byIdentity.get(keyOf('', id, item.name))
  }

  #plansOf(item: PolicyItem): Terms[] {
    return [...this.#byPlan.values()].filter(terms => terms.policy === item.name)
  }

  /** The caller's counts tell its plan, which spares each decision a second table. */
  #lastPlan(id: string, item: PolicyItem): Terms | undefined {
    let last: Terms | undefined
    let lastAt = 0
    for (const terms of this.#plansOf(item)) {
      const counted = terms.limits.filter(({ rule }) => rule.count > 0)
      const at = Math.min(...counted.map(limit => this.#local.answeredAt(localKey(id, limit), limit.rule)))
      if (counted.length > 0 && at > lastAt) [last, lastAt] = [terms, at]
    }
    return last
  }
}

export function policyLimit(name: string, rule: Rule, fail: FailureMode): PolicyLimit {
  return { name, rule, fail, keyEnd: keyEnd(name, rule) }
}

export function localKey(id: string, limit: PolicyLimit): string {
  return keyStart(LOCAL_PREFIX, id) + limit.keyEnd
}
