// The headers and bodies of the Go package httplimit. The RateLimit fields satisfy drafts 10 and 12
// of the IETF's specification.
import { type Decision, hasFigures, type Status } from './decision.js'
import type { Mistake } from './error.js'
import { percentEncode } from './key.js'
import { memoize } from './memo.js'
import { limitsPlaces, parseRule } from './rule.js'

const PROBLEM_TYPES = 'https://iana.org/assignments/http-problem-types#'
/** The largest integer of a structured field. */
const MAX_INTEGER = 999_999_999_999_999
const MAX_JITTER_MS = 30_000
/** After a longer wait, a client's SDK is told to fail rather than to sleep. */
const MAX_RETRY_MS = 60_000
const PLACES = ';qu="concurrent-requests"'
const JSON_RANGES = ['*/*', 'application/*', 'application/json', 'application/problem+json']

/** The value of a header as frameworks give it. An array has the lines of a repeated one. */
export type FieldValue = string | number | readonly string[] | null | undefined

export function fieldText(value: FieldValue): string | undefined {
  return Array.isArray(value) ? value.join(', ') : value?.toString()
}

/**
 * Returns the header fields for a decision. read gives those that the response already has from
 * another decision or limiter: the lists are merged, and the X-RateLimit fields show the tighter limit.
 */
export function responseHeaders(
  decision: Decision, read: (name: string) => FieldValue = () => undefined,
): Record<string, string> {
  const earlier = (name: string) => fieldText(read(name))
  const headers: Record<string, string> = {}, now = Date.now(), { decisive } = decision
  const earlierPolicies = earlier('RateLimit-Policy'), earlierQuotas = earlier('RateLimit')
  if (!decision.allowed) headers['Cache-Control'] = 'no-store'
  if (decision.retryAfterMs > 0) {
    // The request may have taken the last token of an earlier decision's limit.
    const waits = itemsOf(earlierQuotas).map(item => 1000 * Number(/"; *r=0; *t=(\d+)[^"]*$/.exec(item)?.[1] ?? 0))
    const leastMs = Math.max(...decision.limits.filter(status => status.exceeded && hasFigures(status)).map(untilMoreTokens), ...waits)
    headers['Retry-After'] = `${Math.ceil(Math.max(withJitter(decision.retryAfterMs), leastMs) / 1000)}`
    if (Math.max(decision.retryAfterMs, ...waits) > MAX_RETRY_MS) headers['X-Should-Retry'] = 'false'
  } else if (decision.overLimit) {
    headers['X-Should-Retry'] = 'false'
  }

  let policies = earlierPolicies ?? '', quotas = earlierQuotas ?? ''
  for (const status of onePerName(decision.limits)) {
    if (!status.rule || isOutranked(status, earlierQuotas)) continue
    policies = withItem(policies, status, policyItem(status, now), earlierPolicies)
    quotas = withItem(quotas, status, hasFigures(status) ? quotaItem(status) : '', earlierQuotas)
  }
  if (policies && policies !== earlierPolicies) headers['RateLimit-Policy'] = policies
  if (quotas && quotas !== earlierQuotas) headers['RateLimit'] = quotas
  if (!decisive || !hasFigures(decisive)) return headers

  if (decisive.exceeded || isTighter(decisive, earlier)) {
    // A window ends on a whole second, and resetAfterMs is rounded up already.
    const { algorithm } = parseRule(decisive.rule)
    const round = algorithm === 'window' || algorithm === 'sliding' ? Math.round : Math.ceil
    headers['X-RateLimit-Limit'] = `${decisive.limit}`
    headers['X-RateLimit-Remaining'] = `${decisive.remaining}`
    if (hasReset(decisive)) headers['X-RateLimit-Reset'] = `${round((now + decisive.resetAfterMs) / 1000)}`
  }
  return headers
}

/** Reports whether a limit that allows the request is to replace the earlier X-RateLimit fields. Any quota comes before a place. */
function isTighter({ rule, remaining, limit }: Status, earlier: (name: string) => string | undefined): boolean {
  const shown = earlier('X-RateLimit-Remaining')
  if (shown === undefined) return true
  const showsPlaces = earlier('X-RateLimit-Reset') === undefined && (earlier('RateLimit-Policy')?.includes(PLACES) ?? false)
  if (showsPlaces !== limitsPlaces(rule)) return showsPlaces
  return !(remaining / limit >= Number(shown) / Number(earlier('X-RateLimit-Limit')))
}

function itemsOf(list: string | undefined): string[] {
  return list?.match(/(?:"(?:[^"\\]|\\.)*"|[^,"])+/g)?.map(item => item.trim()) ?? []
}

function isItemFor({ name }: Status, item: string): boolean {
  return item.toLowerCase().startsWith(folded(name))
}

/** Reports whether the earlier RateLimit field has a limit of this name, which is to stay in both lists. */
function isOutranked(status: Status, quotas: string | undefined): boolean {
  const namesake = quotas && itemsOf(quotas).find(item => isItemFor(status, item))
  if (!namesake || status.exceeded) return false
  return !hasFigures(status) || Number(/; *r=(\d+)[^"]*$/.exec(namesake)?.[1]) < status.remaining
}

/** Adds a limit's item to a list, in the place of a namesake. earlier is the part that another decision has written. */
function withItem(list: string, status: Status, item: string, earlier: string | undefined): string {
  if (!item || (earlier && /^[\w-]+=/.test(earlier))) return list // an item would spoil the dictionary of draft 7
  if (!earlier) return list ? `${list}, ${item}` : item
  const items = itemsOf(list)
  const at = items.findIndex(other => isItemFor(status, other))
  items[at < 0 ? items.length : at] = item
  return items.join(', ')
}

export interface Refusal {
  status: 429 | 503
  headers: Record<string, string>
  body: string
  /** Fields of an earlier decision that must go. A rule of 0 or of places has no reset to replace theirs. */
  stale: string[]
}

/** Returns the response for a decision that is not allowed: a problem of RFC 9457, or plain text. */
export function refusal({ overLimit, limits, decisive, error }: Decision, accept: string | undefined): Refusal {
  const [status, type, title] = overLimit
    ? [429, 'quota-exceeded', 'Quota Exceeded'] as const
    : [503, 'temporary-reduced-capacity', 'Temporary Reduced Capacity'] as const
  const violated = onePerName(limits.filter(s => (overLimit ? s.exceeded : s.source === 'fail_closed'))).map(s => publicName(s.name))
  const detail = overLimit ? undefined : (error as Partial<Mistake> | undefined)?.detail
  const problem = { type: PROBLEM_TYPES + type, title, status, detail, 'violated-policies': violated }
  const [contentType, text] = acceptsJson(accept)
    ? ['application/problem+json', JSON.stringify(problem)]
    : ['text/plain; charset=utf-8', detail ?? title]
  const stale = decisive && hasFigures(decisive) && !hasReset(decisive) ? ['X-RateLimit-Reset'] : []
  return { status, headers: { 'Content-Type': contentType, 'X-Content-Type-Options': 'nosniff' }, body: `${text}\n`, stale }
}

/** Reports whether the most specific range that covers JSON has a weight above 0. */
function acceptsJson(accept: string | undefined): boolean {
  let accepts = accept === undefined, best = -1
  for (const element of accept?.toLowerCase().split(',') ?? []) {
    const [range = '', ...parameters] = element.split(';').map(part => part.trim())
    const rank = JSON_RANGES.indexOf(range)
    if (rank > best) [accepts, best] = [!parameters.some(p => /^q\s*=\s*0(\.0*)?$/.test(p)), rank]
  }
  return accepts
}

/**
 * A name must stand for one quota, in any case, and a caller's key may be a secret. So of limits with one
 * name, the one that refuses shows in the place of the first, or else the last of those with the fewest tokens.
 */
function onePerName(limits: Status[]): Status[] {
  if (limits.length < 2) return limits
  const rank = (status: Status) => (status.exceeded ? 2 : Number(hasFigures(status)))
  const kept: Status[] = []
  for (const status of limits) {
    const at = kept.findIndex(({ name }) => name.length === status.name.length && folded(name) === folded(status.name))
    const other = kept[at]
    if (!other) kept.push(status)
    else if ((rank(status) - rank(other) || other.remaining - status.remaining) >= 0) kept[at] = status
  }
  return kept
}

const folded = memoize(name => quotedName(name).toLowerCase())

/** Places come back when requests end, and nobody knows when that is. */
function hasReset({ limit, rule }: Status): boolean {
  return limit > 0 && !limitsPlaces(rule)
}

function publicName(name: string): string {
  return percentEncode(name, /[^ -~]+|%/g)
}

const quotedName = memoize(name => JSON.stringify(publicName(name)))

function policyItem(status: Status, now: number): string {
  const name = quotedName(status.name)
  if (limitsPlaces(status.rule)) return `${name};q=${status.limit}${PLACES}`
  const { count, calendar } = parseRule(status.rule), period = calendar?.periodAt(now)
  return name + (period ? rateParameters(count, period.end - period.start) : fixedRateParameters(status.rule))
}

function rateParameters(count: number, ms: number): string {
  const factor = 1000 / gcd(ms, 1000) // w is whole seconds, so 1 in 1.5 s becomes 2 in 3 s
  return `;q=${Math.min(count * factor, MAX_INTEGER)};w=${(ms * factor) / 1000}`
}

const fixedRateParameters = memoize(rule => rateParameters(parseRule(rule).count, parseRule(rule).periodMs))

function quotaItem(status: Status): string {
  const wait = Math.ceil(untilMoreTokens(status) / 1000)
  const name = quotedName(status.name), left = Math.min(status.remaining, MAX_INTEGER)
  // Draft 12 has renamed r to a, and t to w.
  return wait > 0 ? `${name};r=${left};t=${wait};a=${left};w=${wait}` : `${name};r=${left};a=${left}`
}

/** Jitter keeps clients that were refused together from returning together. It only adds. */
function withJitter(waitMs: number): number {
  return waitMs + Math.random() * Math.min(Math.max(1000, waitMs / 5), MAX_JITTER_MS)
}

/** Returns the milliseconds until remaining grows, or 0 if the limit is full. */
function untilMoreTokens(status: Status): number {
  const { remaining, retryAfterMs, resetAfterMs } = status, { algorithm, count, periodMs } = parseRule(status.rule)
  const latest = retryAfterMs || resetAfterMs, missing = status.limit - remaining
  if (count === 0) return 0
  if (algorithm === 'concurrent') return retryAfterMs
  if (retryAfterMs > 0 && remaining + 1 >= status.cost) return latest // the call waits for one token
  if (algorithm === 'bucket') {
    // All missing tokens but the next take a whole interval.
    const interval = periodMs / count, next = Math.round((resetAfterMs - (missing - 1) * interval) * 1000) / 1000
    return Math.min(next <= 0 || (remaining > 0 && next > interval) ? interval : next, latest)
  }
  if (algorithm !== 'sliding' || missing < 1 || (status.exceeded && remaining === 0)) return latest
  const draining = Math.min(resetAfterMs, periodMs) // at the latest, they come back evenly in this time
  return Math.min(resetAfterMs - draining + draining / missing, latest)
}

function gcd(a: number, b: number): number {
  return b === 0 ? a : gcd(b, a % b)
}
