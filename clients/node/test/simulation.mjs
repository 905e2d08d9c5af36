// Fake time, and a store that answers in it, for scenarios that would take minutes on a real server.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { parseRule } from '../dist/rule.js'
import { Store } from '../dist/store.js'
import { folder, newLimiter } from './harness.mjs'

/** Replaces a method until the test ends. The runner's mocks would record each of a million calls. */
export function replace(t, object, name, value) {
  const original = object[name]
  object[name] = value
  t.after(() => { object[name] = original })
}

export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))

export function abortAfter(ms) {
  const controller = new AbortController()
  if (ms) setTimeout(() => controller.abort('cancelled'), ms)
  return controller.signal
}

/** Runs main, jumping from each timer to the next. main gets a function for the time since the start. */
export async function inFakeTime(t, startMs, main) {
  const timers = []
  let now = 0
  let seed = 1
  replace(t, Math, 'random', () => (seed = (seed * 48271) % 0x7fffffff) / 0x7fffffff)
  replace(t, Date, 'now', () => startMs + now)
  replace(t, globalThis, 'setTimeout', (fire, ms) => {
    const timer = { at: now + ms, fire }
    timers.splice(timers.findLastIndex(other => other.at <= timer.at) + 1, 0, timer)
    return timer
  })
  replace(t, globalThis, 'clearTimeout', timer => timers.includes(timer) && timers.splice(timers.indexOf(timer), 1))
  let ended = false
  const result = main(() => now)
  result.catch(() => {}).then(() => { ended = true })
  for (await nextTurn(); !ended; await nextTurn()) {
    const timer = timers.shift()
    if (!timer) throw new Error(`after ${now} ms, calls wait without a timer`)
    now = timer.at
    timer.fire()
  }
  return result
}

/** Has buckets, and the policy jobs with its places. It counts any other rule as a log. */
export class FakeStore {
  requests = []
  tickets = new Set()
  /** While it is set, each command fails with it. */
  error
  #t
  #rules
  #places
  /** By key: when a bucket is full, or when each token of a log comes back. */
  #counts = new Map()

  constructor(t, { rules = [], places = 0, roundTripMs = 0 }) {
    this.#t = t
    this.#rules = rules.map(parseRule)
    this.#places = places
    replace(t, Store.prototype, 'isCluster', async () => false)
    replace(t, Store.prototype, 'send', async request => {
      this.requests.push(request)
      if (this.error) throw this.error
      const reply = this.#execute(request)
      if (roundTripMs) await sleep(roundTripMs)
      return reply
    })
  }

  limiter(options) {
    return newLimiter(this.#t, `unix://${folder()}/none`, { timeoutMs: undefined, ...options })
  }

  #execute({ command, args }) {
    switch (command) {
      case 'del': return Number(this.#counts.delete(args[0]))
      case 'cl.pthrottle': return this.#take(args, 0)
      case 'cl.pdebit': return this.#take(args, Infinity)
      case 'cl.pschedule': {
        const [refused, , , waitMs] = this.#take(args.slice(0, -1), Number(args.at(-1)))
        return [refused, waitMs]
      }
      case 'cl.mthrottle': return this.#takeAll(args)
      case 'cl.reserve':
        if (this.tickets.size < this.#places) this.tickets.add(args[0])
        return this.#placesReply(Number(!this.tickets.has(args[0])))
      case 'cl.settle':
        this.tickets.delete(args[0])
        return this.#placesReply(0)
      default: throw new Error(`the fake store lacks ${command}`)
    }
  }

  #placesReply(refused) {
    const waitMs = refused ? 60_000 : -1
    const figures = [refused, this.#places, this.#places - this.tickets.size, waitMs, 60_000]
    return [refused, 0, waitMs, [['jobs', 'open', `${this.#places} concurrent`, 'local', 0, ...figures, 0, 0, 0]]]
  }

  #takeAll(args) {
    const starts = args.flatMap((arg, i) => (arg.startsWith('rl:') ? i : []))
    const limits = starts.map((start, i) => args.slice(start, starts[i + 1]))
    const before = limits.map(limit => this.#take(limit, -1))
    const waitMs = Math.max(...before.map(figures => figures[3]))
    const rows = waitMs > 0 ? before : limits.map(limit => this.#take(limit, 0))
    const inSeconds = ([, limit, left, wait, reset]) => [Number(wait > 0), limit, left, Math.ceil(wait / 1000), Math.ceil(reset / 1000)]
    return [Number(waitMs > 0), before.findIndex(figures => figures[3] === waitMs), waitMs || -1, rows.map(inSeconds)]
  }

  /** Takes the tokens if they come within maxWaitMs, and returns the five figures. */
  #take([key, ...words], maxWaitMs) {
    const { algorithm, burst, count, periodMs } = this.#rules.find(rule => key.endsWith(rule.keySuffix))
    const cost = Number(words.at(-1))
    const now = Date.now()
    if (algorithm !== 'bucket') {
      const log = (this.#counts.get(key) ?? []).filter(at => at > now)
      const waitMs = (log[log.length + cost - count - 1] ?? now) - now
      if (waitMs <= maxWaitMs) log.push(...Array(cost).fill(now + periodMs))
      this.#counts.set(key, log)
      return [Number(waitMs > maxWaitMs), count, count - log.length, waitMs, periodMs]
    }
    const intervalMs = periodMs / count
    let refillMs = Math.max(0, (this.#counts.get(key) ?? 0) - now)
    const waitMs = Math.max(0, Math.ceil(refillMs + (cost - burst) * intervalMs))
    if (waitMs <= maxWaitMs) refillMs += cost * intervalMs
    this.#counts.set(key, now + refillMs)
    return [Number(waitMs > maxWaitMs), burst, Math.floor(burst - refillMs / intervalMs), waitMs, refillMs]
  }
}
