// Numbers and durations as people write them in rules, and hints for common mistakes.
import { DAY_MS } from './calendar.js'

const UNITS = new Map(Object.entries({
  'w wk wks week weeks': 7 * DAY_MS,
  'd day days': DAY_MS,
  'h hr hrs hour hours': 3_600_000,
  'm min mins minute minutes': 60_000,
  's sec secs second seconds': 1000,
  'ms msec msecs millisecond milliseconds': 1,
}).flatMap(([names, ms]) => names.split(' ').map(name => [name, ms] as const)))
const MAGNITUDES = new Map([['k', 1000], ['K', 1000], ['M', 1_000_000]])

/** Half of the world reads 1.000 as a thousand, so that is no number. */
const NUMBER = /^(?![1-9]\d{0,2}\.\d{3}$)(\d+(?:_\d+)*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d{1,9}))?$/
const TERMS = /([\d.,_]+) ?([a-z]+)/giy

/** Bounds the text that a hint repeats. */
const MAX_HINT_LENGTH = 80
const HINTS: [mistake: RegExp, advice: string][] = [
  [/^(\d+|unlimited)$/i, 'a rule begins with a count and a period: write $1/1m or $1/month'],
  [/^(.+?(?:\/| per ).+?)(?: ?[;,|] ?| and | )(\d[^ /]* ?(?:\/|per ).+)$/i,
    'a rule is one limit: write $1, and $2 as another limit'],
  [/^([1-9]\d{0,2})[. ](\d{3})(?:[. ](\d{3}))?( ?[/a-z].*)$/i,
    'thousands are parted by a comma or not at all: write $1$2$3$4'],
  [/^(?:\d+\.0*[1-9]\d*|\d+,\d\d?|0,\d+) ?(?:\/|per |r).*/i, 'the count is a whole number: for 1.5 a second, write 3/2s'],
  [/^([\d.]+)m([ /].+)$/, 'a million is a capital M: write $1M$2'],
  [/^([^/]+(?:\/ ?| per )\d+)( (?:burst|window|sliding|log).*)?$/i, 'the period needs a unit: for seconds, write $1s$2'],
  [/^.*(?:\/ ?| per )(?:[02-9]|[\d.]{2,}) ?(?:mo|months?|y|yrs?|years?)\b.*/i,
    'months and years differ in length: write month or year for one, or days for more, such as 60d'],
  [/^([^/]+(?:\/ ?| per ))(?:1 ?)?M( .+)?$/, 'an M may mean a minute or a month: write $011m$2 or $1month'],
]

/** Returns a number such as 1,000 or 1.5 times the factor, or NaN unless that is whole. */
function scale(number: string, factor: number): number {
  const [, whole, fraction = ''] = NUMBER.exec(number) ?? []
  if (!whole) return NaN
  const product = BigInt(whole.replace(/[,_]/g, '') + fraction) * BigInt(factor), divisor = 10n ** BigInt(fraction.length)
  return product % divisor === 0n ? Number(product / divisor) : NaN
}

/** Reads a count or a burst, or returns NaN. A small m is no million, since it may be taken for milli. */
export function readTokens(word: string): number {
  const factor = MAGNITUDES.get(word.slice(-1))
  return factor ? scale(word.slice(0, -1), factor) : scale(word, 1)
}

/** Reads a duration such as minute, 15 min, 1.5h or 1h30m, or returns NaN. */
export function readMilliseconds(given: string): number {
  const text = /\d/.test(given) ? given : `1${given}`
  let total = 0, length = 0
  for (const [term, number = '', unit = ''] of text.matchAll(TERMS)) {
    const ms = UNITS.get(unit.toLowerCase())
    total += ms ? scale(number, ms) : NaN
    length += term.length
  }
  return length === text.length ? total : NaN
}

/** Returns the right spelling for an invalid rule that has no single meaning. */
export function hintFor(text: string): string | undefined {
  const hint = text.length > MAX_HINT_LENGTH ? undefined : HINTS.find(([mistake]) => mistake.test(text))
  return hint && text.replace(...hint)
}
