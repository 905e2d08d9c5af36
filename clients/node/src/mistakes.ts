// Tells a limit that has never worked, which is a mistake in the setup, from one that is in an outage.
import { Mistake, needsReserve, rejectedPolicy, type StoreError } from './error.js'
import { isPolicy, type Item } from './limits.js'
import type { Store } from './store.js'

// These bound the memory, since a name may come from a request. A limit that finds no room can only have outages.
const MAX_NAMES = 1000
const MAX_NAME_LENGTH = 256

/** By the name of a limit: the mistake, or null once the store has decided it. No entry is ever removed. */
type History = Map<string, Mistake | null>

export class Mistakes {
  readonly #store: Store | undefined
  readonly #policies: History = new Map()
  readonly #rules: History = new Map()

  constructor(store: Store | undefined) {
    this.#store = store
  }

  /** Returns what is wrong with a limit, or with the connection that all limits share. */
  of(item: Item): Mistake | undefined {
    return this.#store?.login.rejection ?? this.#historyOf(item).get(item.name) ?? undefined
  }

  /** Notes that the store has allowed or refused a call with these limits. */
  decided(items: Item[]): void {
    for (const item of items) this.#note(item, null)
  }

  /** Notes the error of a command with these limits, after which no older command is left to try. */
  failed(items: Item[], error: StoreError): void {
    const remedy = remedyFor(error)
    if (remedy === undefined) return
    const policy = rejectedPolicy(error)
    const mistake = new Mistake(error, remedy, policy ?? error.code)
    for (const item of items) {
      if (policy === undefined || (isPolicy(item) && item.name === policy)) this.#note(item, mistake)
    }
  }

  #note(item: Item, state: Mistake | null): void {
    const history = this.#historyOf(item)
    const known = history.get(item.name)
    if (known === null) return
    const hasRoom = history.size < MAX_NAMES && item.name.length <= MAX_NAME_LENGTH
    if (known || hasRoom) history.set(item.name, state)
  }

  #historyOf(item: Item): History {
    return isPolicy(item) ? this.#policies : this.#rules
  }
}

/** Returns the remedy for a rejection. Every other error can pass by itself. */
function remedyFor(error: StoreError): string | undefined {
  if (needsReserve(error)) return "For that, the URL's user needs +cl.reserve and +cl.settle"
  if (rejectedPolicy(error)) return 'Check its name, and start the server with --policy-file'
  if (error.code === 'NOPERM') return "Give the URL's user this permission"
  if (error.code === 'ERR' && error.message.includes(': ERR unknown command')) return 'The URL must lead to cellserver'
  if (error.code === 'MISCONFIGURED') return 'Check the URL'
  return undefined
}
