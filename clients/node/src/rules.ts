// Calls whose rules the caller sends.
import { decide, type Decision } from './decision.js'
import type { StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { storedKey } from './key.js'
import type { LimitItem } from './limits.js'
import type { Counter, LocalCounts } from './local.js'
import { MAX_PERIOD_MS, type Rule } from './rule.js'
import type { Store } from './store.js'

type MultiReply = [limited: number, decisive: number, retryAfterMs: number, limits: Figures[]]
type RuleCounter = Counter & LimitItem

export class Rules {
  readonly #store: Store
  readonly #local: LocalCounts
  readonly #prefix: string

  constructor(store: Store, local: LocalCounts, prefix: string) {
    this.#store = store
    this.#local = local
    this.#prefix = prefix
  }

  /** The keys have the identity as their hash tag, so one command decides in a cluster too. */
  async check(id: string, items: LimitItem[], timeoutMs: number): Promise<Decision> {
    const counters = items.map(item => this.#counter(id, item, item.cost)), several = items.length > 1
    const args: string[] = []
    for (const { key, rule, cost } of counters) {
      args.push(key, ...(several ? rule.inSeconds : rule.inMilliseconds), `${cost}`)
    }
    try {
      const reply = await this.#store.send({ command: several ? 'cl.mthrottle' : 'cl.pthrottle', args, timeoutMs })
      const [, decisive, waitMs, limits] = (several ? reply : [0, 0, -1, [reply]]) as MultiReply
      const now = Date.now()
      const statuses = counters.map((counter, i) => {
        const status = readFigures(counter, limits[i] as Figures, several ? 1000 : 1)
        if (several && i === decisive) status.retryAfterMs = waitOf(waitMs)
        if (counter.fail === 'local') this.#local.remember(counter.key, counter.rule, status, counter.cost, now)
        return status
      })
      return decide(id, statuses, undefined, statuses[decisive])
    } catch (error) {
      return decide(id, this.#local.decide(counters, false, Date.now()), error as StoreError)
    }
  }

  /** Charges the limits one by one, in one round trip. */
  async charge(id: string, items: LimitItem[], tokens: number, timeoutMs: number): Promise<Decision> {
    let failure: StoreError | undefined
    const statuses = await Promise.all(items.map(async item => {
      const most = maxCharge(item.rule)
      const counter = this.#counter(id, item, Math.max(-most, Math.min(tokens, most)))
      const args = [counter.key, ...item.rule.inMilliseconds, `${counter.cost}`]
      try {
        const reply = await this.#store.send({ command: 'cl.pdebit', args, timeoutMs })
        const status = readFigures(counter, reply as Figures, 1)
        if (item.fail === 'local') this.#local.remember(counter.key, item.rule, status, 1, Date.now())
        return [status]
      } catch (error) {
        failure ??= error as StoreError
        return this.#local.decide([counter], true, Date.now())
      }
    }))
    return decide(id, statuses.flat(), failure)
  }

  #counter(id: string, { name, rule, fail }: LimitItem, cost: number): RuleCounter {
    return { name, rule, fail, cost, least: 0, key: storedKey(this.#prefix, id, name, rule) }
  }
}

/** Returns the largest charge that a key can record. A larger one would fail, and so cost nothing. */
function maxCharge({ algorithm, count, periodMs }: Rule): number {
  switch (algorithm) {
    case 'bucket': return Math.floor((MAX_PERIOD_MS / periodMs) * count)
    case 'window': return (periodMs * 1e6) / 2
    case 'sliding': return Infinity
    case 'log': return 2000
  }
}
