// The headers and bodies of the Go package httplimit. The RateLimit fields follow draft 10 of the
// IETF's specification.
import { type Decision, hasFigures, mostPressing, type Status } from './decision.js'
import { percentEncode } from './key.js'
import { memoize } from './memo.js'
import { limitsPlaces, parseRule } from './rule.js'

const PROBLEM_TYPES = 'https://iana.org/assignments/http-problem-types#'
/** The largest integer of a structured field. */
const MAX_INTEGER = 999_999_999_999_999
const MAX_JITTER_MS = 30_000
const JSON_RANGES = ['*/*', 'application/*', 'application/json', 'application/problem+json']

/** The value of a header as frameworks give it. An array has the lines of a repeated one. */
export type FieldValue = string | number | readonly string[] | null | undefined

export function fieldText(value: FieldValue): string | undefined {
  return Array.isArray(value) ? value.join(', ') : value?.toString()
}

/**
 * Returns the header fields for a decision. read gives those that the response already has from
 * another decision or limiter: the lists are extended, and the X-RateLimit fields show the tighter limit.
 */
export function responseHeaders(
  decision: Decision, read: (name: string) => FieldValue = () => undefined,
): Record<string, string> {
  const earlier = (name: string) => fieldText(read(name))
  const headers: Record<string, string> = {}, now = Date.now(), { decisive } = decision, limits = onePerName(decision.limits)
  if (!decision.allowed) headers['Cache-Control'] = 'no-store'
  if (decision.retryAfterMs > 0) {
    // The request may have taken the last token of an earlier decision's limit.
    const items = [...(earlier('RateLimit') ?? '').matchAll(/"(?:[^"\\]|\\.)*"(?:; *r=0; *t=(\d+))?/g)]
    headers['Retry-After'] = `${Math.max(retryAfter(decision), ...items.map(item => Number(item[1] ?? 0)))}`
  }
  let policies = '', quotas = ''
  for (const status of limits) {
    if (status.rule) policies = joined(policies, policyItem(status, now))
    if (hasFigures(status)) quotas = joined(quotas, quotaItem(status))
  }
  policies &&= extended(earlier('RateLimit-Policy'), policies)
  quotas &&= extended(earlier('RateLimit'), quotas)
  if (policies) headers['RateLimit-Policy'] = policies
  if (quotas) headers['RateLimit'] = quotas
  if (!decisive || !hasFigures(decisive)) return headers

  const remaining = earlier('X-RateLimit-Remaining')
  const shown = remaining === undefined ? NaN : Number(remaining) / Number(earlier('X-RateLimit-Limit'))
  if (decisive.exceeded || !(decisive.remaining / decisive.limit >= shown)) {
    // A window ends on a whole second, and resetAfterMs is rounded up already.
    const { algorithm } = parseRule(decisive.rule)
    const round = algorithm === 'window' || algorithm === 'sliding' ? Math.round : Math.ceil
    headers['X-RateLimit-Limit'] = `${decisive.limit}`
    headers['X-RateLimit-Remaining'] = `${decisive.remaining}`
    if (hasReset(decisive)) headers['X-RateLimit-Reset'] = `${round((now + decisive.resetAfterMs) / 1000)}`
  }
  return headers
}

function joined(list: string, items: string): string {
  return list ? `${list}, ${items}` : items
}

/** Returns a list with more items, or nothing for the dictionary of draft 7, which an item would spoil. */
function extended(list: string | undefined, items: string): string {
  return list && /^[\w-]+=/.test(list) ? '' : joined(list ?? '', items)
}

export interface Refusal {
  status: 429 | 503
  headers: Record<string, string>
  body: string
  /** Fields of an earlier decision that must go. A rule of 0 or of places has no reset to replace theirs. */
  stale: string[]
}

/** Returns the response for a decision that is not allowed: a problem of RFC 9457, or plain text. */
export function refusal({ overLimit, limits, decisive }: Decision, accept: string | undefined): Refusal {
  const [status, type, title] = overLimit
    ? [429, 'quota-exceeded', 'Quota Exceeded'] as const
    : [503, 'temporary-reduced-capacity', 'Temporary Reduced Capacity'] as const
  const violated = onePerName(limits).filter(s => (overLimit ? s.exceeded : s.source === 'fail_closed')).map(s => publicName(s.name))
  const problem = { type: PROBLEM_TYPES + type, title, status, 'violated-policies': violated }
  const [contentType, text] = acceptsJson(accept)
    ? ['application/problem+json', JSON.stringify(problem)]
    : ['text/plain; charset=utf-8', title]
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

/** A name must stand for one quota, and a caller's key may be a secret. So of several callers, the tightest shows. */
function onePerName(limits: Status[]): Status[] {
  if (limits.every(({ key }) => key === limits[0]?.key)) return limits
  return limits.filter(({ name, key }) => mostPressing(limits.filter(other => other.name === name))?.key === key)
}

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
  if (limitsPlaces(status.rule)) return `${name};q=${status.limit};qu="concurrent-requests"`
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
  const item = `${quotedName(status.name)};r=${Math.min(status.remaining, MAX_INTEGER)}`
  return wait > 0 ? `${item};t=${wait}` : item
}

/** Jitter keeps clients that were refused together from returning together. It only adds. */
function retryAfter({ retryAfterMs, limits }: Decision): number {
  const jitter = Math.random() * Math.min(Math.max(1000, retryAfterMs / 5), MAX_JITTER_MS)
  const waits = limits.filter(status => status.exceeded && hasFigures(status)).map(untilMoreTokens)
  return Math.ceil(Math.max(retryAfterMs + jitter, ...waits) / 1000)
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
