import type { Status } from './decision.js'
import type { Limited } from './limits.js'
import { PLACE_RETRY_MS, statusOf } from './local.js'

/** What the store answers for one limit. A retryAfter of -1 means allowed, or never. */
export type Figures = [limited: number, limit: number, remaining: number, retryAfter: number, resetAfter: number]

export function readFigures(item: Limited, figures: Figures, unitMs: number): Status {
  const [limited, , remaining, retryAfter, resetAfter] = figures
  const status = statusOf(item, 'store')
  status.exceeded = limited !== 0
  status.remaining = Math.max(0, remaining)
  status.retryAfterMs = status.exceeded ? waitOf(retryAfter) * unitMs : 0
  status.resetAfterMs = status.limit > 0 ? Math.max(0, resetAfter) * unitMs : 0 // a rule of 0 has no reset
  if (item.rule?.algorithm === 'concurrent') status.retryAfterMs = Math.min(status.retryAfterMs, PLACE_RETRY_MS)
  return status
}

/** A wait of 0 must not read as "never". */
export function waitOf(retryAfter: number): number {
  return retryAfter < 0 ? 0 : Math.max(1, retryAfter)
}
