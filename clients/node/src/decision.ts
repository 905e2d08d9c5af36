import type { StoreError } from './error.js'
import { limitsPlaces } from './rule.js'

/** What decided: the store, this process's own count, or a failure mode. */
export type Source = 'store' | 'local' | 'fail_open' | 'fail_closed'

/** The state of one limit after a call. */
export interface Status {
  /** The limit's name; in a policy, "policy/limit". */
  name: string
  /** The caller whose limit it is. */
  key: string
  /** The rule in its canonical spelling. It is empty for a block, and for a policy of unknown limits. */
  rule: string
  cost: number
  source: Source
  /** Whether this limit had too few tokens for the call. */
  exceeded: boolean
  /** The tokens of a full limit. */
  limit: number
  /** The tokens left. This and the times are 0 if the limit failed open or closed. */
  remaining: number
  /** The time until this limit has enough tokens for the call; 0 if it has them, or never will. */
  retryAfterMs: number
  /** The time until the limit has all its tokens again. */
  resetAfterMs: number
}

export interface Decision {
  /** The caller that the call named, for a later charge. A limit can have another. */
  key: string
  allowed: boolean
  /** Whether the caller is refused for a limit, a block or a ban, and not for a failed store. */
  overLimit: boolean
  /** Whether a policy blocks or bans the caller. */
  blocked: boolean
  /** How long a caller that is over a limit must wait; 0 otherwise, or if waiting cannot help. */
  retryAfterMs: number
  /** Every limit of the call, but for shadow and unlimited ones. An exempt identity has none. */
  limits: Status[]
  /**
   * The limit to report: the refusing one with the longest wait, or else the one nearest its end. A
   * concurrency limit that allows the call is reported only if no other limit has figures.
   */
  decisive: Status | undefined
  /** For a refusal, the source of the decisive limit. Otherwise the least exact source of any. */
  source: Source
  /** Why the store did not decide. The other fields are valid either way. */
  error: StoreError | undefined
}

export function decide(key: string, limits: Status[], error?: StoreError, decisive = mostPressing(limits)): Decision {
  const overLimit = decisive?.exceeded ?? false, allowed = !overLimit && decisive?.source !== 'fail_closed'
  const open = allowed && limits.some(status => status.source === 'fail_open')
  const local = allowed && error && limits.some(status => status.source === 'local')
  return {
    key, allowed, overLimit, blocked: overLimit && decisive?.rule === '',
    retryAfterMs: decisive?.retryAfterMs ?? 0, limits, decisive,
    source: open ? 'fail_open' : local ? 'local' : decisive?.source ?? (error ? 'local' : 'store'), error,
  }
}

export function hasFigures(status: Status): boolean {
  return status.rule !== '' && (status.source === 'store' || status.source === 'local')
}

export function mostPressing(limits: Status[]): Status | undefined {
  let most = limits[0]
  for (const status of limits) if (most && urgency(status) > urgency(most)) most = status
  return most
}

/** Orders limits as the server does. One that is exceeded would refuse with a working store too. */
function urgency(status: Status): number {
  if (status.exceeded) return 3 + (status.retryAfterMs || Infinity)
  if (status.source === 'fail_closed') return 2
  if (!hasFigures(status)) return -3
  // A place that was granted says nothing about the caller's quota.
  return (limitsPlaces(status.rule) ? -1 : 1) - status.remaining / status.limit
}
