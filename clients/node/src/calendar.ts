export const DAY_MS = 86_400_000

/** The words in names of zones that are not spelled with one capital, by their lower case. */
const IRREGULAR_WORDS = new Map((
  'ACT BajaNorte BajaSur CDT CET CHAT CST ComodRivadavia DeNoronha DumontDUrville EDT EET EST EasterIsland GB GMT HST '
  + 'IN LHI MDT MET MST McMurdo NSW NZ PDT PRC PST ROC ROK SU UCT US UTC WET au es of'
).split(' ').map(word => [word.toLowerCase(), word]))

/**
 * Divides time into the days, weeks, months or years of a time zone. It does without Temporal, which
 * conda-forge's Node 26 lacks, as do Cloudflare Workers with an older compatibility date.
 */
export class Calendar {
  /** Whether this process can count in the zone. */
  readonly zoneIsKnown: boolean
  /** Whether the zone is also in the letter case that a server wants. */
  readonly zoneIsExact: boolean
  readonly #clock: Intl.DateTimeFormat | undefined
  #last = { start: 0, end: 0 }

  /** A zone that this Node does not know counts as UTC, since a server's policy may name one. */
  constructor(readonly period: string, readonly firstDay: number, readonly zone: string) {
    this.#clock = zone === 'UTC' ? undefined : clockOf(zone)
    const name = this.#clock?.resolvedOptions().timeZone // for an alias, another name
    this.zoneIsKnown = name === undefined
      ? zone === 'UTC'
      : /^[A-Z]/.test(zone) && (name === zone || name.toLowerCase() !== zone.toLowerCase())
    this.zoneIsExact = zone === name || zone === spellAlias(zone)
  }

  /** Returns the period that contains now. All times are Unix milliseconds. */
  periodAt(now: number): { start: number; end: number } {
    if (now < this.#last.start || now >= this.#last.end) {
      const today = new Date(this.#reading(now))
      const start = (n: number) => this.#firstShowing(this.#midnight(today, n))
      const n = start(0) > now ? -1 : 0 // this month's first day is still to come
      this.#last = { start: start(n), end: start(n + 1) }
    }
    return this.#last
  }

  /** Returns what clocks show at the start of the nth period after today's. */
  #midnight(today: Date, n: number): number {
    const year = today.getUTCFullYear(), month = today.getUTCMonth(), day = today.getUTCDate()
    switch (this.period) {
      case 'day': return Date.UTC(year, month, day + n)
      case 'week': return Date.UTC(year, month, day - ((today.getUTCDay() + 6) % 7) + 7 * n)
      case 'year': return Date.UTC(year + n, 0)
    }
    const lastDay = Date.UTC(year, month + n + 1, 0)
    return Math.min(Date.UTC(year, month + n, this.firstDay), lastDay)
  }

  /** Returns when the zone's clocks first reach a reading, also where they skip or repeat it. */
  #firstShowing(reading: number): number {
    const candidates = [reading - DAY_MS, reading + DAY_MS].map(t => reading - this.#reading(t) + t)
    return Math.min(...candidates.filter(t => this.#reading(t) >= reading))
  }

  /** Returns what the zone's clocks show at an instant, as if that were UTC. */
  #reading(instant: number): number {
    if (!this.#clock) return instant
    const parts = this.#clock.formatToParts(instant)
    const n = (type: string) => Number(parts.find(part => part.type === type)?.value)
    return Date.UTC(n('year'), n('month') - 1, n('day'), n('hour'), n('minute'), n('second'))
  }
}

/** Intl takes an alias in any letter case, and does not tell the right one. */
function spellAlias(zone: string): string {
  return zone.toLowerCase().replace(/[a-z]+/g, word => IRREGULAR_WORDS.get(word) ?? word.charAt(0).toUpperCase() + word.slice(1))
}

function clockOf(timeZone: string): Intl.DateTimeFormat | undefined {
  const n = 'numeric'
  try {
    return new Intl.DateTimeFormat('en-US', {
      timeZone, hourCycle: 'h23', year: n, month: n, day: n, hour: n, minute: n, second: n,
    })
  } catch {
    return undefined
  }
}
