import type { LocalCounts } from './local.js'
import type { Log } from './log.js'
import type { Mistakes } from './mistakes.js'
import type { Outbox } from './outbox.js'
import type { Store } from './store.js'

/** What the calls to rules and to policies of one Limiter share. */
export interface Parts {
  /** It is undefined for a Limiter without a URL. */
  store: Store | undefined
  outbox: Outbox
  local: LocalCounts
  log: Log
  mistakes: Mistakes
}
