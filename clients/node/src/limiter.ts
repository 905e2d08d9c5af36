import type { ConnectionOptions } from 'node:tls'
import { decide, type Decision } from './decision.js'
import { check, checkFields, type Limit, type Limits, type Policy, readLimits } from './limits.js'
import { LocalCounts } from './local.js'
import { Log, type Logger } from './log.js'
import { Policies } from './policies.js'
import { Rules } from './rules.js'
import { Store } from './store.js'
import { parseUrl } from './url.js'

export interface LimiterOptions {
  /** How long the store may take. The default is 100, or 500 for a call that fails closed. */
  timeoutMs?: number
  /** Certificate authorities, a client certificate and the like. It turns TLS on for any URL. */
  tls?: ConnectionOptions
  /** Begins the stored keys of rules. The default is "rl:". */
  prefix?: string
  /** The part of each limit, from 0.0001 to 1, that this process grants in an outage. */
  localShare?: number
  /** How many counts are remembered for an outage, and how many callers with assignments or bans. */
  maxLocalKeys?: number
  /** Is told when the store fails and recovers. The default is console. */
  logger?: Logger
}

const OUTCOMES = {
  store: '', local: 'limits are counted in this process',
  fail_open: 'calls are allowed without a limit', fail_closed: 'calls are refused',
}

/** Asks a cellserver about calls. Share one in a process: concurrent calls share its writes. */
export class Limiter {
  readonly #store: Store
  readonly #rules: Rules
  readonly #policies: Policies
  readonly #timeoutMs: number
  readonly #closedTimeoutMs: number
  /** @internal */
  readonly log: Log

  /**
   * Throws a TypeError for a faulty URL or option. A store that is down is no error.
   *
   * @param url redis://user:password@host:6379/0, rediss:// for TLS, or unix:///path. Further nodes
   * of a cluster go in ?addr=host:port; with &master_set=name, the addresses are Sentinels.
   */
  constructor(url: string, options: LimiterOptions = {}) {
    const { timeoutMs = 100, tls, prefix = 'rl:', localShare = 1, maxLocalKeys = 50_000, logger = console } = options
    checkFields(options, ['timeoutMs', 'tls', 'prefix', 'localShare', 'maxLocalKeys', 'logger'])
    const within = (n: number, least: number, most: number) => Number.isFinite(n) && n >= least && n <= most
    check(within(timeoutMs, 1, 3_600_000), 'timeoutMs is a number from 1 to 3600000')
    check(within(localShare, 0.0001, 1), 'localShare is a number from 0.0001 to 1')
    check(within(maxLocalKeys, 100, 10_000_000), 'maxLocalKeys is a number from 100 to 10000000')
    check(/^[^{}]{0,256}$/.test(prefix), 'prefix has no braces, and at most 256 characters')
    check(tls === undefined || typeof tls === 'object', 'tls is an object with options for tls.connect')
    check(typeof logger.warn === 'function', 'logger needs a method warn')
    this.#timeoutMs = timeoutMs
    this.#closedTimeoutMs = options.timeoutMs ?? 500
    this.log = new Log(logger)
    this.#store = new Store(parseUrl(url), tls, timeoutMs, this.log)
    const local = new LocalCounts(maxLocalKeys, localShare)
    this.#rules = new Rules(this.#store, local, prefix)
    this.#policies = new Policies(this.#store, local, maxLocalKeys)
  }

  /**
   * Takes each limit's cost from the caller that key identifies, all or nothing.
   * If the store fails, the failure modes decide: it rejects only for invalid arguments.
   */
  async check(key: string | number, limits: Limits): Promise<Decision> {
    const id = readKey(key), { rules, policies } = readLimits(limits)
    if (rules.length + policies.length === 0) return decide(id, [])
    const closed = rules.some(limit => limit.fail === 'closed') || this.#policies.failsClosed(id, policies)
    const timeoutMs = closed ? this.#closedTimeoutMs : this.#timeoutMs
    const decision = await (rules.length > 0
      ? this.#rules.check(id, rules, timeoutMs)
      : this.#policies.send('cl.check', id, policies, timeoutMs))
    return this.#report(decision, OUTCOMES[decision.source])
  }

  /**
   * Takes tokens even if that overdraws the limits, for a cost that is known only afterwards.
   * Negative tokens are a refund. A charge that fails is logged and never sent again.
   */
  async charge(
    key: string | number, limits: Limit | readonly Limit[] | Policy | string, tokens: number,
  ): Promise<Decision> {
    const id = readKey(key), { rules, policies } = readLimits(limits)
    check(Number.isSafeInteger(tokens), 'tokens is a whole number')
    check(policies.length <= 1, 'a charge has only one policy')
    const decision = await (policies.length === 0
      ? this.#rules.charge(id, rules, tokens, this.#timeoutMs)
      : this.#policies.send('cl.charge', id, policies.map(item => ({ ...item, cost: tokens })), this.#timeoutMs))
    return this.#report(decision, 'charges may be lost')
  }

  /** Waits for the calls in flight, and closes the connections. A process can exit without it. */
  close(): Promise<void> {
    return this.#store.close()
  }

  #report(decision: Decision, outcome: string): Decision {
    if (decision.error) this.log.failed(decision.error, outcome)
    else this.log.succeeded()
    return decision
  }
}

function readKey(key: unknown): string {
  check(typeof key === 'string' || Number.isFinite(key), 'a key is a string or a number')
  return String(key)
}
