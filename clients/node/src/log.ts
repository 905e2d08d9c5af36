/** console fits, and so do the loggers of pino and winston. */
export interface Logger {
  warn(message: string): void
}

/** How often a fault that goes on is logged. */
const REPEAT_INTERVAL_MS = 60_000
/** How long no call must have failed for a fault to count as over. */
const RECOVERY_MS = 5000

/** Says when limits are not kept by the store, and when they are again, at a bounded rate. */
export class Log {
  readonly #logger: Logger
  readonly #nextAt = new Map<string, number>()
  #failedAt: number | undefined
  #failedCalls = 0

  constructor(logger: Logger) {
    this.#logger = logger
  }

  unreachable(error: Error): void {
    this.#failedAt = Date.now()
    this.warn('unreachable', `cannot reach the store: ${error.message}`)
  }

  /** Notes a call that the store has not decided. outcome says what happened to it instead. */
  failed(error: Error & { code?: string }, outcome: string): void {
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

  /** Writes a line, unless one of that kind was written lately. Kinds must be few. */
  warn(kind: string, message: string): void {
    const now = Date.now()
    if (now < (this.#nextAt.get(kind) ?? 0)) return
    this.#nextAt.set(kind, now + REPEAT_INTERVAL_MS)
    try {
      this.#logger.warn(`cellserver: ${message}`)
    } catch {
      // A broken logger must not fail a request, or end the process from a timer.
    }
  }
}
