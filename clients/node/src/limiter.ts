import type { ConnectionOptions } from 'node:tls'
import { Accounts, isUnlimited, isZero } from './accounts.js'
import { check, checkFields } from './check.js'
import { type Cost, replaceCosts } from './costs.js'
import { waitAtMost } from './deadline.js'
import { decide, type Decision } from './decision.js'
import { closedError, type Mistake, type StoreError } from './error.js'
import { type Key, readKey } from './key.js'
import type { OnFailure, Waiting } from './kind.js'
import { isPolicy, type Item, type Limits, readLimits } from './limits.js'
import { LocalCounts, overZero } from './local.js'
import { Log, type Logger } from './log.js'
import { Mistakes } from './mistakes.js'
import { Outbox } from './outbox.js'
import { Pacer } from './pacer.js'
import { RefusedError } from './refused.js'
import { type Reservation, Reservations } from './reservation.js'
import { reserveWaiting } from './reserve-wait.js'
import { combine, Steps } from './steps.js'
import { CONNECT_TIMEOUT_MS, Store } from './store.js'
import { parseUrl } from './url.js'
import { waitForTokens } from './wait.js'

export interface LimiterOptions {
  /**
   * How long the store may take. The default is 100, or 500 for a call that fails closed. Each try
   * of a waiting call then has half of the call's remaining time, within those two.
   */
  timeoutMs?: number
  /** Certificate authorities, a client certificate and the like. It turns TLS on for any URL. */
  tls?: ConnectionOptions
  /** Begins the stored keys of rules. The default is "rl:". */
  prefix?: string
  /** The part of each limit, from 0.0001 to 1, that this process grants in an outage. */
  localShare?: number
  /** How many last answers are remembered for an outage, how many other counts, and how many callers with assignments or bans. */
  maxLocalKeys?: number
  /** Is told of mistakes in the setup, and when the store fails and recovers. The default is console. */
  logger?: Logger
  /** Is called with the decision of each check, reserve and wait. If it throws, that is logged. */
  onDecision?: (decision: Decision) => unknown
  /** Is called for tokens that the store may never get. name is that of the limit or policy. */
  onChargeDropped?: (name: string, tokens: number, cause: StoreError) => unknown
}

export interface ChargeOptions {
  /**
   * For a policy, the time since the call that the charge corrects. Each limit then takes only what
   * would still count, so a refund for last month leaves this month alone.
   */
  agoMs?: number
  /**
   * Makes the charge safe to repeat: for three days, each caller's limit takes this ID only once.
   * It suits the ID of a webhook's event. If the option is there, undefined is an error.
   */
  id?: string
}

export interface CheckOptions {
  /** A number replaces the cost of each limit, and an object those that it names. */
  cost?: Cost
}

export interface ReserveOptions {
  /** The estimate. A number replaces the cost of each limit, and an object those that it names. */
  cost?: Cost
  /**
   * How long to wait for places and tokens, in order within this process. After that the reservation
   * is refused. It is refused earlier if waiting cannot help, or its tokens would come too late.
   */
  waitMs?: number
  /** Cancels the wait: the call rejects with the signal's reason, and holds nothing. */
  signal?: AbortSignal
}

export interface WaitOptions {
  /** A number replaces the cost of each limit, and an object those that it names. */
  cost?: Cost
  /** The longest wait. By default there is no bound. */
  timeoutMs?: number
  signal?: AbortSignal
}

const OPTIONS = ['timeoutMs', 'tls', 'prefix', 'localShare', 'maxLocalKeys', 'logger', 'onDecision', 'onChargeDropped']

/** The server's bound. A Unix time that is passed by mistake is larger. */
const MAX_AGO_MS = 1e12
/** The longest that close takes, whatever the timeout. */
const CLOSE_TIMEOUT_MS = 2000

const OUTCOMES = {
  store: 'charges have not reached the store', local: 'limits are counted in this process',
  fail_open: 'calls are allowed without a limit', fail_closed: 'calls are refused',
}

/**
 * Closes the connections of a Limiter that was dropped without close. It watches the Outbox, which
 * lives on for as long as there are reservations or charges.
 */
const dropped = new FinalizationRegistry<Store>(store => void store.close())

/** Asks a cellserver about calls. Share one in a process: concurrent calls share its writes. */
export class Limiter {
  readonly #store: Store | undefined
  readonly #outbox: Outbox
  readonly #accounts: Accounts
  readonly #steps: Steps
  readonly #reservations: Reservations
  readonly #pacer: Pacer
  readonly #timeoutMs: number
  readonly #closedTimeoutMs: number
  readonly #onDecision: LimiterOptions['onDecision']
  readonly #delegateOptions: LimiterOptions
  #closed: Promise<void> | undefined
  /** @internal */
  readonly log: Log
  /** @internal Takes all calls during a test of the application, which so leaves no trace here. */
  delegate: Limiter | undefined

  /**
   * Throws a TypeError for a faulty URL or option, also for a URL that is empty or undefined. A store
   * that is down is no error.
   *
   * @param url redis://user:password@host:6379/0, rediss:// for TLS, or unix:///path. Further nodes
   * of a cluster go in ?addr=host:port; with &master_set=name, the addresses are Sentinels.
   */
  constructor(url: string, options?: LimiterOptions)
  /** Without a URL, limits are counted in this process, whatever their failure mode. */
  constructor(options?: LimiterOptions)
  constructor(...args: unknown[]) {
    const { url, options } = readArguments(args)
    checkOptions(options, OPTIONS)
    const {
      timeoutMs = 100, tls, prefix = 'rl:', localShare = 1, maxLocalKeys = 50_000, logger = console,
      onDecision, onChargeDropped,
    } = options
    check(within(timeoutMs, 1, 3_600_000), 'timeoutMs is a number from 1 to 3600000')
    check(within(localShare, 0.0001, 1), 'localShare is a number from 0.0001 to 1')
    check(within(maxLocalKeys, 100, 10_000_000), 'maxLocalKeys is a number from 100 to 10000000')
    check(/^[^{}]{0,256}$/.test(prefix), 'prefix has no braces, and at most 256 characters')
    check(tls === undefined || typeof tls === 'object', 'tls is an object with options for tls.connect')
    check(typeof logger.warn === 'function', 'logger needs a method warn')
    check(onDecision === undefined || typeof onDecision === 'function', 'onDecision is a function')
    check(onChargeDropped === undefined || typeof onChargeDropped === 'function', 'onChargeDropped is a function')
    const log = new Log(logger)
    const local = new LocalCounts(maxLocalKeys, url === undefined ? 1 : localShare)
    const store = url === undefined ? undefined : new Store(parseUrl(url), tls, timeoutMs, log, local.fileAnswers.bind(local))
    const outbox = new Outbox(Math.max(timeoutMs, CONNECT_TIMEOUT_MS), (name, tokens, cause) => {
      log.dropped(name, tokens, cause)
      if (onChargeDropped) log.guard('onChargeDropped', () => onChargeDropped(name, tokens, cause))
    })
    const parts = { store, outbox, log, local, mistakes: new Mistakes(store) }
    this.log = log
    this.#store = store
    this.#outbox = outbox
    this.#accounts = new Accounts(parts, prefix, maxLocalKeys)
    this.#steps = new Steps(parts, this.#accounts)
    this.#reservations = new Reservations(this.#accounts, parts)
    this.#pacer = new Pacer(parts, this.#accounts.rules, options.timeoutMs)
    this.#timeoutMs = timeoutMs
    this.#closedTimeoutMs = options.timeoutMs ?? 500
    this.#onDecision = onDecision
    this.#delegateOptions = { prefix, logger, onDecision, onChargeDropped }
    if (store) dropped.register(outbox, store)
    else log.warn('no URL', 'there is no URL, so limits are counted in this process alone')
  }

  /**
   * Takes each limit's cost, all or nothing. key is the caller of those that name none.
   * If the store fails, the failure modes decide: it rejects only for invalid arguments.
   */
  async check(key: Key, limits: Limits, options?: CheckOptions): Promise<Decision> {
    if (this.delegate) return this.delegate.check(key, limits, options)
    if (options !== undefined) checkOptions(options, ['cost'])
    const id = readKey(key)
    return this.#observe(this.#report(await this.#check(id, this.#read(id, limits, options?.cost))))
  }

  /**
   * Checks an estimate, for work whose cost is known only afterwards or that holds a place. Look at
   * the decision, and settle the reservation when the work ends, however it ends.
   */
  async reserve(key: Key, limits: Limits, options: ReserveOptions = {}): Promise<Reservation> {
    if (this.delegate) return this.delegate.reserve(key, limits, options)
    checkOptions(options, ['cost', 'waitMs', 'signal'])
    const { cost, waitMs, signal } = options
    check(waitMs === undefined || (typeof waitMs === 'number' && waitMs >= 0), 'waitMs is a number from 0')
    checkSignal(signal)
    check(!signal || waitMs !== undefined, 'signal cancels a wait, so it needs waitMs, which may be Infinity')
    const id = readKey(key)
    const items = this.#read(id, limits, cost)
    const result = await (waitMs === undefined ? this.#reserve(id, items) : this.#reserveWaiting(id, items, waitMs, signal))
    this.#observe(result.decision)
    return result
  }

  /**
   * Sleeps until the call is allowed. It rejects with a RefusedError as soon as waiting cannot help
   * or would outlast timeoutMs, and with the signal's reason if that aborts. Calls are served in order.
   * In a bucket that holds across processes, and a turn that is given up goes to the next call here.
   */
  async wait(key: Key, limits: Limits, options: WaitOptions = {}): Promise<Decision> {
    if (this.delegate) return this.delegate.wait(key, limits, options)
    checkOptions(options, ['cost', 'timeoutMs', 'signal'])
    const { cost, timeoutMs = Infinity, signal } = options
    check(typeof timeoutMs === 'number' && timeoutMs >= 0, 'timeoutMs is a number from 0')
    checkSignal(signal)
    const id = readKey(key)
    const items = this.#read(id, limits, cost)
    const attempt = async (some: Item[], tryMs: number) => {
      const decision = await this.#check(id, some, tryMs, { signal })
      if (decision.error) signal?.throwIfAborted() // its command was not repeated, so the store may be healthy
      return this.#report(decision)
    }
    try {
      return this.#observe(await waitForTokens(this.#pacer, { id, items, check: attempt, timeoutMs, signal }))
    } catch (error) {
      if (error instanceof RefusedError) this.#observe(error.decision)
      throw error
    }
  }

  /**
   * Takes tokens even if that overdraws the limits, for a cost that is known only afterwards.
   * Negative tokens are a refund. Without an ID, do not repeat a charge that has an error: it is
   * kept until the store is back, unless it may have arrived.
   */
  async charge(key: Key, limits: Limits, tokens: number, options: ChargeOptions = {}): Promise<Decision> {
    if (this.delegate) return this.delegate.charge(key, limits, tokens, options)
    const id = readKey(key)
    const items = this.#read(id, limits)
    check(Number.isSafeInteger(tokens), 'tokens is a whole number')
    checkOptions(options, ['agoMs', 'id'])
    const { agoMs = 0, id: chargeId } = options
    // An ID that is missing by mistake would have each repetition charged.
    check(!('id' in options) || (typeof chargeId === 'string' && chargeId),
      'id is a string that is not empty; for a charge without an ID, leave the option out')
    check(within(agoMs, 0, MAX_AGO_MS), 'agoMs is a number from 0 to 31 years, and not a Unix time')
    check(items.every(isPolicy) || options.agoMs === undefined, 'only a charge to a policy can have agoMs')
    const charges = items.map(item => this.#accounts.charge(item, tokens, this.#timeoutMs, Math.round(agoMs), chargeId))
    return this.#report(combine(id, await Promise.all(charges)), OUTCOMES.store)
  }

  /**
   * Makes the limits full again for one caller, and ends a policy's ban. It also forgets what this
   * Limiter has counted and kept. If the store fails, it logs that and resolves to false.
   */
  async reset(key: Key, limits: Limits): Promise<boolean> {
    if (this.delegate) return this.delegate.reset(key, limits)
    const commands = this.#read(readKey(key), limits).map(item => this.#accounts.reset(item))
    try {
      await Promise.all(commands.map(async command => this.#store?.send({ ...command, timeoutMs: this.#closedTimeoutMs })))
      return true
    } catch (error) {
      this.log.failed(error as StoreError, 'resets have not reached the store')
      return false
    }
  }

  /**
   * Settles the open reservations at what was reported, waits for the calls in flight, sends the
   * charges that are kept, and closes the connections. It takes two seconds at most, and reports
   * what it could not send as dropped. A process can exit without it.
   */
  close(): Promise<void> {
    if (this.delegate) return this.delegate.close()
    return (this.#closed ??= this.#close())
  }

  /** @internal Decides a request that the middleware cannot count. Nothing is taken or settled, here or in the store. */
  async decideMistaken(id: string, limits: Limits, mistake: Mistake, reserving: boolean, cost?: Cost): Promise<Reservation> {
    if (this.delegate) return this.delegate.decideMistaken(id, limits, mistake, reserving, cost)
    const items = readLimits(limits, id, this.log)
    if (cost !== undefined) replaceCosts(items, cost)
    const decision = items.some(isZero) ? refuseZero(id, items) : this.#accounts.decideLocally(id, items, reserving, mistake)
    this.#observe(this.#report(decision))
    return this.#reservations.open(items, Promise.resolve({ decision, steps: [] }))
  }

  /** @internal Begins or ends a test. The real store is left alone until a call needs it again. */
  delegateTo(delegate: Limiter | undefined): void {
    this.delegate = delegate
    this.#store?.pause()
  }

  /** @internal Returns the options that hold with any server. */
  delegateOptions(): LimiterOptions {
    return this.#delegateOptions
  }

  async #close(): Promise<void> {
    this.#pacer.close()
    await waitAtMost(CLOSE_TIMEOUT_MS, this.#drain())
    this.#store?.abort()
    this.#outbox.close()
    await this.#reservations.close() // for the calls that have just been cut off
  }

  async #drain(): Promise<void> {
    await this.#reservations.close()
    if (!this.#outbox.isEmpty) await this.#outbox.finish()
    await this.#store?.close()
  }

  #read(id: string, limits: Limits, cost?: Cost): Item[] {
    const items = readLimits(limits, id, this.log)
    if (cost !== undefined) replaceCosts(items, cost)
    if (!this.#store && !this.#closed) for (const item of items) if (item.rule) item.fail = 'local'
    return items
  }

  /** Notes the limits of a call, and returns its timeout. */
  #prepare(items: Item[], usualMs = this.#timeoutMs): number {
    this.#steps.rejections.retryMistakes(items)
    let closed = false
    for (const item of items) {
      if (!isPolicy(item)) this.#accounts.rules.noteWindow(item)
      closed ||= isPolicy(item) ? this.#accounts.policies.failsClosed(item) : item.fail === 'closed' && !isUnlimited(item)
    }
    return closed ? this.#closedTimeoutMs : usualMs
  }

  async #reserve(id: string, items: Item[], usualMs?: number, waiting?: Waiting): Promise<Reservation> {
    const timeoutMs = this.#prepare(items, usualMs)
    const deciding = items.some(isZero)
      ? Promise.resolve({ decision: refuseZero(id, items), steps: [] })
      : this.#steps.decide(id, items, true, timeoutMs, this.#closed && closedError(), waiting)
    const reservation = await this.#reservations.open(items, deciding)
    if (!waiting?.signal?.aborted) this.#report(reservation.decision)
    return reservation
  }

  #reserveWaiting(id: string, items: Item[], timeoutMs: number, signal: AbortSignal | undefined): Promise<Reservation> {
    return reserveWaiting(this.#pacer, this.#reservations.placeLines, {
      id, items, timeoutMs, signal,
      accounts: items.map(item => this.#accounts.kindOf(item).account(item)),
      reserve: tryMs => this.#reserve(id, items, tryMs, { signal }),
      refuse: decision => this.#reservations.open(items, Promise.resolve({ decision, steps: [] })),
    })
  }

  #check(id: string, items: Item[], usualMs?: number, waiting?: Waiting): Promise<Decision> {
    const first = items[0]
    if (!first) return Promise.resolve(decide(id, []))
    if (items.some(isZero)) return Promise.resolve(refuseZero(id, items))
    const timeoutMs = this.#prepare(items, usualMs)
    if (!this.#store) return Promise.resolve(this.#accounts.decideLocally(id, items, false))
    const { rejections } = this.#steps
    const isPlain = items.length === 1
      || items.every(item => item.id === first.id && isPolicy(item) === isPolicy(first) && !rejections.of(item, false))
    return isPlain
      ? this.#accounts.ask(this.#store, id, items, timeoutMs, this.#onFailure, waiting)
      : this.#checkInSteps(id, items, timeoutMs, waiting)
  }

  #checkInSteps(id: string, items: Item[], timeoutMs: number, waiting?: Waiting): Promise<Decision> {
    const deciding = this.#steps.decide(id, items, false, timeoutMs, this.#closed && closedError(), waiting)
    return this.#reservations.track(deciding).then(({ decision, steps }) => {
      if (passes(decision, waiting)) for (const step of steps) step.passed()
      return decision
    })
  }

  readonly #onFailure: OnFailure = (id, items, error, timeoutMs, waiting) => {
    // A policy that the store rejects must not keep it from deciding on the others.
    if (items.length > 1 && this.#steps.rejections.note(error)) return this.#checkInSteps(id, items, timeoutMs, waiting)
    const decision = this.#accounts.decideLocally(id, items, false, error)
    if (passes(decision, waiting)) this.#accounts.chargeLater(items, error, true)
    return decision
  }

  #report(decision: Decision, outcome = OUTCOMES[decision.source]): Decision {
    if (this.#closed && !this.#store) decision.error = closedError()
    if (decision.error) this.log.failed(decision.error, outcome)
    else if (this.#store) this.log.succeeded()
    return decision
  }

  #observe(decision: Decision): Decision {
    const hook = this.#onDecision
    if (hook) this.log.guard('onDecision', () => hook(decision))
    return decision
  }
}

/** Tells a URL that was left out from one that is missing by mistake, as from an unset variable. */
function readArguments(args: unknown[]): { url: string | undefined; options: LimiterOptions } {
  const [first, options = {}] = args
  const hasOnlyOptions = args.length === 1 && Object.prototype.toString.call(first) === '[object Object]'
  if (args.length === 0 || hasOnlyOptions) return { url: undefined, options: first ?? {} }
  const url = (first ?? '') as string
  check(String(url).trim(), 'the URL is empty or undefined. To count in this process on purpose, '
    + 'leave the argument out, as in new Limiter() or new Limiter(options)')
  return { url, options: options as LimiterOptions }
}

/** A wait that is cancelled rejects, although a failure mode has allowed its last attempt. */
function passes(decision: Decision, waiting: Waiting | undefined): boolean {
  return decision.allowed && !waiting?.signal?.aborted
}

function refuseZero(id: string, items: Item[]): Decision {
  return decide(id, items.filter(isZero).map(overZero))
}

function within(n: number, least: number, most: number): boolean {
  return Number.isFinite(n) && n >= least && n <= most
}

function checkSignal(signal: AbortSignal | undefined): void {
  check(signal === undefined || typeof signal?.throwIfAborted === 'function', 'signal is an AbortSignal')
}

function checkOptions(options: object, known: readonly string[]): void {
  check(Object(options) === options, `the options are an object, such as { ${known[0]}: 1500 }`)
  checkFields(options, known)
}
