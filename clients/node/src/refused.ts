import type { Decision } from './decision.js'

/** Says that waiting did not get a call allowed. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError'

  constructor(readonly decision: Decision, reason: string) {
    super(`cellserver: ${reason}`, decision.error && { cause: decision.error })
  }
}
