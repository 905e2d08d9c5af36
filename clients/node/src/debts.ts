import type { Request } from './connection.js'
import type { StoreError } from './error.js'
import type { Command } from './resp.js'

export type Delivery = Omit<Request, keyof Command>

/** Tokens that the store is to get: the charges for one key, or a settlement. */
export interface Debt {
  /** Whose tokens they are. This does not change while it is in a queue. */
  readonly accounts: string[]
  /** Asks the store something that changes nothing. */
  probe(delivery: Delivery): Promise<unknown>
  /** Gives up what can no longer be sent, and reports whether anything is left. */
  prune(now: number): boolean
  /** Sends it. After a failure it has itself kept again, or reports itself as dropped. */
  send(timeoutMs: number): Promise<unknown>
  /** Forgets the tokens of an account that is reset, and reports whether others are left. */
  forget(account: string): boolean
  drop(cause: StoreError): void
}

/** Debts by their IDs, oldest first. It finds those of an account without a search. */
export class DebtQueue extends Map<string, Debt> {
  readonly #byAccount = new Map<string, Map<string, Debt>>()

  of(account: string): ReadonlyMap<string, Debt> | undefined {
    return this.#byAccount.get(account)
  }

  override set(id: string, debt: Debt): this {
    this.delete(id)
    for (const account of debt.accounts) this.#byAccount.set(account, (this.#byAccount.get(account) ?? new Map<string, Debt>()).set(id, debt))
    return super.set(id, debt)
  }

  override delete(id: string): boolean {
    for (const account of this.get(id)?.accounts ?? []) {
      const debts = this.#byAccount.get(account)
      if (debts?.delete(id) && debts.size === 0) this.#byAccount.delete(account)
    }
    return super.delete(id)
  }

  override clear(): void {
    this.#byAccount.clear()
    super.clear()
  }
}
