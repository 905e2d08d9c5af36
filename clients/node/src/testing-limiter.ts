import { inspect } from 'node:util'
import type { Decision } from './decision.js'
import type { Key } from './key.js'
import { type ChargeOptions, type CheckOptions, Limiter, type LimiterOptions, type ReserveOptions, type WaitOptions } from './limiter.js'
import { isPolicy, type Limits, readLimits } from './limits.js'
import type { Reservation } from './reservation.js'

/** Records what should fail a test, since the application may swallow errors and ignore decisions. */
export class RecordingLimiter extends Limiter {
  /** Why the server has not decided calls. */
  readonly failures = new Set<string>()
  /** The policies that calls have named, with their plans, as in "api:pro". */
  readonly policies = new Set<string>()

  /** Ends its test, which may have timed out, so that the next can have the application's Limiter. */
  release: (() => void) | undefined

  constructor(url: string, options: LimiterOptions) {
    super(url, options)
    this.log.onFailure = error => this.failures.add(error.message)
  }

  override check(key: Key, limits: Limits, options?: CheckOptions): Promise<Decision> {
    return this.#record(limits, () => super.check(key, limits, options))
  }

  override reserve(key: Key, limits: Limits, options?: ReserveOptions): Promise<Reservation> {
    return this.#record(limits, () => super.reserve(key, limits, options))
  }

  override wait(key: Key, limits: Limits, options?: WaitOptions): Promise<Decision> {
    return this.#record(limits, () => super.wait(key, limits, options))
  }

  override charge(key: Key, limits: Limits, tokens: number, options?: ChargeOptions): Promise<Decision> {
    return this.#record(limits, () => super.charge(key, limits, tokens, options))
  }

  override reset(key: Key, limits: Limits): Promise<boolean> {
    return this.#record(limits, () => super.reset(key, limits))
  }

  async #record<T>(limits: Limits, call: () => Promise<T>): Promise<T> {
    try {
      // No limit has this lone surrogate as its own key, so none is taken for a duplicate.
      for (const { argument } of readLimits(limits, '\udc00').filter(isPolicy)) this.policies.add(argument)
      return await call()
    } catch (error) {
      if (error instanceof TypeError) this.failures.add(`${error.message}, in a call with ${inspect(limits)}`)
      throw error
    }
  }
}
