// An estimate that is taken before the work, and corrected once afterwards.
import type { Backlog, Charge } from './backlog.js'
import type { Decision } from './decision.js'
import { StoreError, Unanswered } from './error.js'
import { check } from './limits.js'

/** It is empty for a compiler that does not know Symbol.asyncDispose. */
type Disposal = SymbolConstructor extends { readonly asyncDispose: infer Key }
  ? (Key extends symbol ? Record<Key, () => Promise<void>> : unknown)
  : unknown

/** The result of Limiter.reserve. With `await using`, it is settled at the end of the block. */
export type Reservation = Disposal & {
  /** The check of the estimate. If it is not allowed, there is nothing to settle. */
  readonly decision: Decision
  /** Reports more of the cost, as for each part of a stream. */
  add(tokens: number): void
  /**
   * Charges or refunds the difference from the estimate. The cost is the argument, or else the sum
   * of what was added; without either, the estimate stands. Only the first call has an effect.
   */
  settle(cost?: number): Promise<void>
}

/**
 * One limit or policy of a reservation. Tokens are a refund if negative.
 *
 * @internal
 */
export interface Estimate {
  name: string
  tokens: number
  /** Whether the command of the check has it. An unlimited rule is charged separately. */
  inCheck: boolean
  /** Corrects what the store has taken. */
  correct(tokens: number): Promise<void>
  /** Corrects what this process has counted. */
  correctLocally(tokens: number): void
  /** Returns a charge for a store that has not decided the call. */
  owed(tokens: number, at: number): Charge | undefined
}

/** Compilers that translate `await using` look for the second where Node lacks the first. */
const DISPOSE = (Symbol as { asyncDispose?: symbol }).asyncDispose ?? Symbol.for('Symbol.asyncDispose')

/** @internal */
export function reservation(decision: Decision, all: Estimate[], backlog: Backlog): Reservation {
  const { allowed, source, error } = decision
  const estimates = allowed ? all : []
  // No work will be done, but a store that was only slow may yet take the estimate.
  if (!allowed && error instanceof Unanswered) for (const estimate of all) owe(estimate, 0, error, backlog)
  /** The sum that was reported, and what it was at the settling. */
  let reported: number | undefined
  let cost: number | undefined
  let settled: Promise<void> | undefined

  const report = (total: number) => {
    check(Number.isSafeInteger(total) && total >= 0, 'a cost is a whole number from 0')
    // A late report must not throw: a stream can go on for a moment after its client has hung up.
    for (const { name, tokens } of settled ? estimates : []) {
      const missing = Math.max(0, total - Math.max(cost ?? tokens, reported ?? 0))
      backlog.drop({ name, tokens: missing }, new StoreError('SETTLED', 'they were reported after the reservation was settled'))
    }
    reported = settled ? Math.max(reported ?? 0, total) : total
  }
  const settleOne = async (estimate: Estimate) => {
    const difference = (cost ?? estimate.tokens) - estimate.tokens
    if (source === 'store') {
      if (difference !== 0) await estimate.correct(difference)
      return
    }
    if (difference !== 0) estimate.correctLocally(difference)
    owe(estimate, estimate.tokens + difference, error, backlog)
  }
  const settle = async (total?: number) => {
    if (total !== undefined) report(total)
    if (!settled) cost = reported
    await (settled ??= Promise.all(estimates.map(settleOne)).then(() => undefined))
  }
  const add = (tokens: number) => {
    check(Number.isSafeInteger(tokens) && tokens >= 0, 'a cost is a whole number from 0')
    report((reported ?? 0) + tokens)
  }
  return { decision, add, settle, [DISPOSE]: () => settle() } as unknown as Reservation
}

/** Has the backlog charge a call that the store has not decided, and never its estimate twice. */
function owe(estimate: Estimate, cost: number, error: StoreError | undefined, backlog: Backlog): void {
  const now = Date.now()
  const keep = (tokens: number) => {
    const charge = estimate.owed(tokens, now)
    if (charge) backlog.keep(charge)
  }
  const whole = estimate.owed(cost, now)
  if (!whole || !estimate.inCheck || !(error instanceof Unanswered)) {
    keep(cost)
    return
  }
  backlog.awaitReply(whole, error, late => {
    if (late) {
      // The reply to every kind of check begins with 0 if it took the tokens.
      keep(!late.error && (late.reply as unknown[])[0] === 0 ? cost - estimate.tokens : cost)
    } else {
      keep(Math.max(0, cost - estimate.tokens))
      backlog.dropLost({ name: estimate.name, tokens: Math.min(cost, estimate.tokens) })
    }
  })
}
