import { inspect } from 'node:util'
import { Mistake } from './error.js'

/** console fits, and so do the loggers of pino and winston. */
export interface Logger {
  warn(message: string): void
  /** Gets mistakes in the setup. Without it, warn does. */
  error?(message: string): void
}

/** How often a fault that goes on is logged. */
const REPEAT_INTERVAL_MS = 60_000
/** How long no call must have failed for a fault to count as over. */
const RECOVERY_MS = 5000
/** Bounds the memory and the log of a program that makes ever new rules. */
const MAX_WARNED = 100
/** How many different mistakes are logged at once. A visitor may be able to name any policy. */
const MAX_MISTAKES = 16

/** Says when limits are not kept by the store, and when they are again, at a bounded rate. */
export class Log {
  /** @internal Is told of each call that the store has not decided, however few are logged. */
  onFailure: ((error: Error) => void) | undefined
  readonly #logger: Logger
  readonly #nextAt = new Map<string, number>()
  readonly #warned = new Set<string>()
  readonly #mistakes = new Set<string>()
  #nextMistakeAt = 0
  #failedAt: number | undefined
  #failedCalls = 0
  #droppedCharges = 0

  constructor(logger: Logger) {
    this.#logger = logger
  }

  unreachable(error: Error): void {
    this.#failedAt = Date.now()
    this.warn('unreachable', `cannot reach the store: ${error.message}`)
  }

  /** Notes a call that the store has not decided. outcome says what happened to it instead. */
  failed(error: Error & { code?: string }, outcome: string): void {
    this.onFailure?.(error)
    if (error instanceof Mistake) {
      this.#mistaken(error)
      return
    }
    this.#failedAt = Date.now()
    this.#failedCalls++
    this.warn(`${error.code ?? ''} ${outcome}`, `${outcome}: ${error.message}`)
  }

  succeeded(): void {
    if (this.#failedAt === undefined || Date.now() - this.#failedAt < RECOVERY_MS) return
    this.warn('recovered', `the store decides again; calls decided without it: ${this.#failedCalls}`)
    this.#failedAt = undefined
    this.#failedCalls = 0
    this.#nextAt.clear()
  }

  /** Notes tokens that the store may never get. */
  dropped(name: string, tokens: number, cause: Error & { code: string }): void {
    this.#droppedCharges++
    const earlier = this.#droppedCharges > 1 ? `; charges dropped before it: ${this.#droppedCharges - 1}` : ''
    this.warn(`dropped ${cause.code}`, `dropped ${tokens} tokens for ${JSON.stringify(name.slice(0, 80))}: ${cause.message}${earlier}`)
  }

  /** Runs the application's hook, which may be async, and logs its failure. */
  guard(name: string, hook: () => unknown): void {
    const failed = (error: unknown) => { this.warn(name, `${name} has failed: ${inspect(error)}`) }
    try {
      const result = hook() as Partial<Promise<unknown>> | undefined
      if (typeof result?.then === 'function') void result.then(undefined, failed)
    } catch (error) {
      failed(error)
    }
  }

  /** Warns of a mistake in the program, once for each subject. */
  once(subject: string, message: string): void {
    if (this.#warned.has(subject) || this.#warned.size >= MAX_WARNED) return
    this.#warned.add(subject)
    this.#write(message)
  }

  /** Writes a line, unless one of that kind was written lately. Kinds must be few. */
  warn(kind: string, message: string): void {
    const now = Date.now()
    if (now < (this.#nextAt.get(kind) ?? 0)) return
    this.#nextAt.set(kind, now + REPEAT_INTERVAL_MS)
    this.#write(message)
  }

  #mistaken({ subject, message }: Mistake): void {
    const now = Date.now()
    const isNew = this.#mistakes.size < MAX_MISTAKES && !this.#mistakes.has(subject)
    if (isNew) this.#mistakes.add(subject)
    else if (now < this.#nextMistakeAt) return
    this.#nextMistakeAt = now + REPEAT_INTERVAL_MS
    this.#write(`the setup is wrong, so calls are refused unless their limits fail open: ${message}`, 'error')
  }

  #write(message: string, level: keyof Logger = 'warn'): void {
    try {
      this.#logger[this.#logger[level] ? level : 'warn']?.(`cellserver: ${message}`)
    } catch {
      // A broken logger must not fail a request, or end the process from a timer.
    }
  }
}
