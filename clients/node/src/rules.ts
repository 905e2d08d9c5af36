// Calls whose rules the caller sends.
import type { Charge } from './charges.js'
import type { Command } from './resp.js'
import { decide, type Decision, type Status } from './decision.js'
import type { StoreError } from './error.js'
import { type Figures, readFigures, waitOf } from './figures.js'
import { storedKey } from './key.js'
import type { Kind, OnFailure, Waiting } from './kind.js'
import type { LimitItem } from './limits.js'
import type { Counter } from './local.js'
import type { Parts } from './parts.js'
import { isLong, MAX_PERIOD_MS, refillMs, type Rule } from './rule.js'
import type { Store } from './store.js'
import { Table } from './table.js'
import { refundEnd, windowAt } from './tally.js'

type MultiReply = [limited: number, decisive: number, retryAfterMs: number, limits: Figures[]]

// These bound the windows whose latest call is remembered, since a limit may come from a request.
const MAX_NAMES = 1000
const MAX_PERIODS = 8

export class Rules implements Kind<LimitItem> {
  readonly #parts: Parts
  readonly #prefix: string
  /** By name, and then by period. */
  readonly #latestWindows = new Table<Table<LimitItem>>(MAX_NAMES, () => 0)

  constructor(parts: Parts, prefix: string) {
    this.#parts = parts
    this.#prefix = prefix
  }

  /** The keys have the identity as their hash tag, so one command decides in a cluster too. */
  async ask(
    store: Store, id: string, items: LimitItem[], timeoutMs: number, onFailure: OnFailure, waiting?: Waiting,
  ): Promise<Decision> {
    const several = items.length > 1
    const keys: string[] = []
    const args: string[] = []
    for (const item of items) {
      const key = this.account(item)
      keys.push(key)
      args.push(key, ...(several ? item.rule.inSeconds : item.rule.inMilliseconds), `${item.cost}`)
    }
    try {
      const reply = await store.send({ command: several ? 'cl.mthrottle' : 'cl.pthrottle', args, timeoutMs, signal: waiting?.signal })
      const [, decisive, waitMs, limits] = (several ? reply : [0, 0, -1, [reply]]) as MultiReply
      const now = Date.now()
      const statuses = items.map((item, i) => {
        const status = readFigures(item, limits[i] as Figures, several ? 1000 : 1)
        if (several && i === decisive) status.retryAfterMs = waitOf(waitMs)
        if (item.fail === 'local') this.#parts.local.remember(keys[i] as string, item.rule, status, item.cost, now)
        return status
      })
      this.#parts.mistakes.decided(items)
      return decide(id, statuses, undefined, statuses[decisive])
    } catch (error) {
      return onFailure(id, items, error as StoreError, timeoutMs, waiting)
    }
  }

  /** Books a turn in a bucket, unless that is more than longestMs away. It rejects if the store fails. */
  async schedule(
    store: Store, item: LimitItem, longestMs: number, timeoutMs: number, signal: AbortSignal | undefined,
  ): Promise<[refused: number, waitMs: number]> {
    const args = [this.account(item), ...item.rule.inMilliseconds, `${item.cost}`, `${longestMs}`]
    const [refused, waitMs] = await store.send({ command: 'cl.pschedule', args, timeoutMs, signal }) as [number, number]
    // An outage must find the bucket empty until that turn.
    if (!refused) this.read({ ...item, cost: 0 }, [1, item.rule.burst, 0, waitMs, waitMs + refillMs(item.rule)], false)
    return [refused, waitMs]
  }

  account({ id, name, rule }: LimitItem): string {
    return storedKey(this.#prefix, id, name, rule)
  }

  words(item: LimitItem): [string, string] {
    return [this.account(item), item.rule.text]
  }

  counters(item: LimitItem, cost: number): Counter[] {
    const { name, id, rule, fail } = item
    return [{ name, id, rule, fail, cost, least: 0, key: this.account(item) }]
  }

  isLong({ rule }: LimitItem): boolean {
    return isLong(rule)
  }

  /** A bucket's charge shrinks at its rate while it is kept. */
  charge(store: Store, item: LimitItem, tokens: number, at: number): Charge {
    const { name, rule } = item
    const key = this.account(item)
    const most = maxCharge(rule)
    const bucket = rule.algorithm === 'bucket'
    const agesApart = !bucket && rule.algorithm !== 'window'
    return {
      name, account: key, group: bucket || rule.algorithm === 'log' ? '' : `${windowAt(rule, at).end}`,
      tokens: Math.max(-most, Math.min(tokens, most)), most, at, agesApart,
      left: (sum, since, now) => {
        if (!bucket) return now < (sum > 0 && agesApart ? since + rule.periodMs : refundEnd(rule, since)) ? sum : 0
        const drained = Math.floor((Math.max(0, now - since) * rule.count) / rule.periodMs)
        return Math.abs(sum) > drained ? sum - Math.sign(sum) * drained : 0
      },
      send: (sum, _, delivery) => store.send({ ...delivery, command: 'cl.pdebit', args: [key, ...rule.inMilliseconds, `${sum}`] }),
    }
  }

  readCharge(item: LimitItem, cost: number, reply: unknown): Decision {
    const status = this.read({ ...item, cost }, reply as Figures, true)
    return decide(item.id, status ? [status] : [])
  }

  /** Reads figures in milliseconds, and remembers them for an outage. An unlimited rule has no status. */
  read(item: LimitItem, figures: Figures, charge: boolean): Status | undefined {
    const { rule, fail, cost } = item
    const status = readFigures(item, figures, 1)
    const need = charge ? Number(rule.algorithm === 'bucket') : cost
    if (fail === 'local') this.#parts.local.remember(this.account(item), rule, status, need, Date.now())
    return rule.unlimited ? undefined : status
  }

  reset(item: LimitItem): Command {
    return { command: 'del', args: [this.account(item)] }
  }

  /** Different counts are right for callers on different plans, so only one caller's are a fault. */
  noteWindow(item: LimitItem): void {
    const { name, id, rule } = item
    if (rule.algorithm === 'bucket' || rule.count === 0 || rule.unlimited) return
    let byPeriod = this.#latestWindows.get(name)
    if (!byPeriod) this.#latestWindows.set(name, (byPeriod = new Table(MAX_PERIODS, () => 0)))
    const latest = byPeriod.get(rule.keySuffix)
    byPeriod.set(rule.keySuffix, item)
    if (latest && latest.rule.count !== rule.count && latest.id === id) {
      this.#parts.log.once(`${rule.keySuffix} ${name}`, `the rules ${latest.rule.text} and ${rule.text} share one counter, since both have the name `
        + `${JSON.stringify(name.slice(0, 80))}. Unless the caller's plan has changed, give them different names`)
    }
  }
}

/** Returns the largest charge that a key can record. A larger one would fail, and so cost nothing. */
function maxCharge({ algorithm, count, periodMs }: Rule): number {
  switch (algorithm) {
    case 'bucket': return Math.floor((MAX_PERIOD_MS / periodMs) * count)
    case 'window': return (periodMs * 1e6) / 2
    case 'log': return 2000
    default: return Infinity
  }
}
