// The notation of rules, as the Go package internal/rule/notation reads it.
import { Calendar, DAY_MS } from './calendar.js'
import { memoize } from './memo.js'
import { hintFor, readMilliseconds, readTokens } from './spelling.js'

export interface Rule {
  /** The canonical spelling. */
  text: string
  /** Only a policy can have concurrent, which limits the requests in flight. */
  algorithm: 'bucket' | 'window' | 'sliding' | 'log' | 'concurrent'
  count: number
  burst: number
  /** Whether it refuses nothing. count is then the most that can be counted. */
  unlimited: boolean
  /** Why it may not mean what its author thinks. */
  warning: string | undefined
  /** With a calendar, the least that a period lasts. For concurrent, the lease. */
  periodMs: number
  calendar: Calendar | undefined
  /** The end of a stored key, such as 100/1m or w/month. */
  keySuffix: string
  /** max_burst, count and period for CL.PTHROTTLE, and for CL.MTHROTTLE. */
  inMilliseconds: string[]
  inSeconds: string[]
}

const HOUR_MS = 3_600_000
const MAX_TOKENS = 1e15
export const MAX_LOG_COUNT = 1000
export const MAX_PERIOD_MS = 36_500 * DAY_MS
const MAX_PLACES = 1000
const DEFAULT_LEASE_MS = 60_000

const UNITS = new Map([['d', DAY_MS], ['h', HOUR_MS], ['m', 60_000], ['s', 1000], ['ms', 1]])
const SHORTEST_DAYS = new Map([['day', 0.5], ['week', 6], ['month', 27], ['year', 364]])
const RULE = new RegExp(
  '^([^ /]+?) ?(?:(?:r|reqs?|requests?|calls?|tokens?)?(?: ?/ ?| per )((?:[\\d.,_]+ )?[^ ]+)|[rqt]p([smh]))'
  + '(?: burst(?: |= ?)([^ ]+)| (window|sliding|log))?$', 'i')
const CALENDAR = /^(?:1 ?)?(days?|weeks?|wk|years?|yr?|(?:months?|mo)(?::(0?[1-9]|[12]\d|3[01]))?)(?:@([\w/+-]+))?$/i
const CONCURRENT = /^([^ /]+) concurrent(?: lease ([^ ]+))?$/i

/** Reads a rule such as "100/1m burst 20", or throws a TypeError. It does not check the zone. */
export const parseRule = memoize(parse)

/** Reports whether a rule in its canonical spelling limits the requests in flight. */
export function limitsPlaces(text: string): boolean {
  return text.includes(' concurrent')
}

/** Returns the time in which an empty bucket fills. */
export function refillMs({ burst, periodMs, count }: Rule): number {
  return Math.ceil((burst * periodMs) / count)
}

/** Reports whether tokens count for over an hour, as those of a budget do. An unlimited bucket counts none. */
export function isLong(rule: Rule): boolean {
  if (rule.algorithm === 'concurrent') return false
  if (rule.algorithm !== 'bucket') return rule.periodMs > HOUR_MS
  return !rule.unlimited && Math.max(rule.periodMs, refillMs(rule)) > HOUR_MS
}

export function invalidRule(text: string, fault: string): TypeError {
  return new TypeError(`cellserver: invalid rule ${JSON.stringify(text.slice(0, 80))}: ${fault}`)
}

function parse(given: string): Rule {
  const text = given.replace(/[ \t]+/g, ' ').replace(/^ | $/g, '')
  if (/[^ -~]/.test(text)) throw invalidRule(given, 'a rule has only printable ASCII')
  const [, places, lease] = CONCURRENT.exec(text) ?? []
  if (places) return parseConcurrent(given, places, lease)
  const check = (ok: unknown, fault: string) => {
    if (!ok) throw invalidRule(given, hintFor(text) ?? fault)
  }
  const [matched, countText = '', periodText = '', rateUnit = '', burstText, word] = RULE.exec(text) ?? []
  check(matched, 'want COUNT/PERIOD, then perhaps "burst N", "window", "sliding" or "log"')
  const calendar = parseCalendar(periodText)
  const periodMs = calendar
    ? (SHORTEST_DAYS.get(calendar.period) ?? 0) * DAY_MS
    : readMilliseconds(periodText || rateUnit)
  const algorithm = (word?.toLowerCase() ?? (calendar ? 'window' : 'bucket')) as Rule['algorithm']
  const bucket = algorithm === 'bucket', unlimited = countText.toLowerCase() === 'unlimited'
  const most = algorithm === 'log' ? MAX_LOG_COUNT : Math.min(MAX_TOKENS, periodMs * 1e6)
  const count = unlimited ? most : readTokens(countText), burst = burstText ? readTokens(burstText) : count
  check(periodMs >= 1 && periodMs <= MAX_PERIOD_MS,
    'the period is from 1ms to 100 years in ms, s, m, h, d or w, or it is day, week, month or year')
  check(calendar ?? !/(?<![a-zA-Z])M(?![a-zA-Z])/.test(periodText),
    'an M may mean minutes or months: write m for minutes, or month')
  check(count <= MAX_TOKENS, 'the count is a whole number from 0 to 10^15, such as 1500, 1.5k or 2M')
  check(!burstText || (count > 0 && !unlimited), 'a rule of 0 or unlimited has no burst')
  check(!burstText || (burst >= 1 && burst <= MAX_TOKENS), 'the burst is a whole number from 1 to 10^15')
  check(!calendar || (algorithm === 'window' && !burstText), 'a calendar period is a window')
  check(bucket || periodMs % 1000 === 0, 'only a bucket has a period that is not whole seconds')
  check(algorithm !== 'log' || count <= MAX_LOG_COUNT, 'a log counts to 1000; use sliding for more')
  check(count <= periodMs * 1e6, 'the rate is above one token a nanosecond')
  check(burst * periodMs <= MAX_PERIOD_MS * count, 'the burst takes over 100 years to refill')

  const named = calendar && calendarName(calendar)
  const option = bucket ? (burst === count ? '' : ` burst ${burst}`) : named ? '' : ` ${algorithm}`
  const first = bucket ? `${burst - 1}` : algorithm.toUpperCase()
  return {
    text: `${unlimited ? 'unlimited' : count}/${named ?? formatDuration(periodMs, DAY_MS)}${option}`,
    algorithm, count, burst, unlimited, periodMs, calendar,
    warning: bucket && !unlimited && count > 0 ? roundingWarning(count, periodMs) : undefined,
    keySuffix: `${bucket ? count : algorithm.charAt(0)}/${named ?? formatDuration(periodMs, HOUR_MS)}`,
    inMilliseconds: [first, `${count}`, named ?? `${periodMs}`],
    inSeconds: periodMs % 1000 === 0
      ? [first, `${count}`, named ?? `${periodMs / 1000}`]
      : [first, `${count}000`, `${periodMs}`], // the same rate
  }
}

/** Returns the real rate of a bucket, and a remedy, if that is over 1% above the stated one. */
function roundingWarning(count: number, periodMs: number): string | undefined {
  const nanos = BigInt(periodMs) * 1_000_000n, interval = nanos / BigInt(count)
  if (100n * nanos <= 101n * interval * BigInt(count)) return undefined
  const period = formatDuration(periodMs, DAY_MS)
  return `${count}/${period} refills at ${nanos / interval}/${period}, since a bucket rounds the time per token down to whole `
    + 'nanoseconds: count in larger units, such as thousands, or use a window'
}

function parseConcurrent(given: string, places: string, lease: string | undefined): Rule {
  const unlimited = places.toLowerCase() === 'unlimited'
  const count = unlimited ? MAX_PLACES : readTokens(places)
  const periodMs = lease ? readMilliseconds(lease) : DEFAULT_LEASE_MS
  if (!(count <= MAX_PLACES && periodMs >= 1)) throw invalidRule(given, 'want from 0 to 1000 places, as in "5 concurrent"')
  return {
    text: `${unlimited ? 'unlimited' : count} concurrent${lease ? ` lease ${lease}` : ''}`,
    algorithm: 'concurrent', count, burst: count, unlimited, warning: undefined, periodMs, calendar: undefined,
    keySuffix: 'c', inMilliseconds: [], inSeconds: [],
  }
}

function formatDuration(ms: number, largestUnit: number): string {
  const [name, unit] = [...UNITS].find(([, n]) => n <= largestUnit && ms % n === 0) ?? ['ms', 1]
  return `${ms / unit}${name}`
}

function parseCalendar(text: string): Calendar | undefined {
  const [, name = '', firstDay = 1, zone = 'UTC'] = CALENDAR.exec(text) ?? []
  const period = [...SHORTEST_DAYS.keys()].find(each => each[0] === name[0]?.toLowerCase())
  return period ? new Calendar(period, Number(firstDay), spellZone(zone)) : undefined
}

/** Guesses the spelling of a zone that was typed in one case. */
function spellZone(zone: string): string {
  if (/[a-z]/.test(zone) && /[A-Z]/.test(zone)) return zone
  if (!zone.includes('/')) return zone.toUpperCase()
  return zone.toLowerCase().replace(/(?:^|[/_-])[a-z]/g, start => start.toUpperCase())
}

function calendarName({ period, firstDay, zone }: Calendar): string {
  return period + (firstDay > 1 ? `:${firstDay}` : '') + (zone === 'UTC' ? '' : `@${zone}`)
}
