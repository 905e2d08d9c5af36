import { Command, Redis, type RedisOptions } from 'ioredis'
import { Breaker } from './breaker.js'
import { deadline } from './deadline.js'
import { StoreError, storeError } from './error.js'

/** A connection that has answered nothing for so long is replaced: its peer may be gone. */
const MAX_SILENCE_MS = 3000

/** One ioredis client is one socket. It never reconnects, queues or sends a command again. */
const SINGLE_USE: RedisOptions = {
  lazyConnect: true, retryStrategy: null, enableOfflineQueue: false, enableReadyCheck: false,
  autoResendUnfulfilledCommands: false, maintNotifications: 'disabled', disableClientInfo: true,
  connectTimeout: 0, disconnectTimeout: 0,
}

export interface Request {
  command: string
  args: string[]
  timeoutMs: number
  /** Sends ASKING first. */
  asking?: boolean
  /** Nobody waits for it, so it keeps neither the process alive nor the connection open. */
  background?: boolean
}

interface Call {
  request: Request
  resolve(reply: unknown): void
  reject(error: StoreError): void
  cancelDeadline?: () => void
  settled: boolean
}

export interface Settings {
  redis: RedisOptions
  db: number
  /** The shortest timeout of any request. */
  timeoutMs: number
  connectTimeoutMs: number
}

/**
 * Sends commands to one server, each at most once and none after its deadline. It connects when a
 * command needs that. Only a command that is being waited for keeps the process alive.
 */
export class Connection {
  readonly #address: string
  readonly #settings: Settings
  readonly #breaker = new Breaker()
  #redis: Redis | undefined
  #ready = false
  #firstAttempt = true
  #queue: Call[] = []
  #flushDue = false
  #waitedFor = 0
  #lastReplyAt = -Infinity
  #silentSince: number | undefined
  #closed: Promise<void> | undefined
  #finishClosing: (() => void) | undefined

  constructor(address: string, settings: Settings) {
    this.#address = address
    this.#settings = settings
  }

  /** Resolves to the reply, or rejects with a StoreError. */
  send(request: Request): Promise<unknown> {
    const { cause } = this.#breaker
    if (cause) {
      // A server that is too slow for most calls may still do for one that waits longer.
      const now = performance.now(), { timeoutMs } = request
      const patient = timeoutMs > this.#settings.timeoutMs && now - this.#lastReplyAt < timeoutMs
      if (!(patient && this.#ready) && !this.#breaker.admits(now)) return Promise.reject(cause)
    }
    return new Promise((resolve, reject) => {
      if (!request.background) this.#waitedFor++
      this.#queue.push({ request, resolve, reject, settled: false })
      if (this.#flushDue) return
      this.#flushDue = true
      setImmediate(() => { this.#flush() }) // the calls of one turn of the loop share one write
    })
  }

  /** Closes the socket once no command is being waited for. */
  close(): Promise<void> {
    this.#closed ??= new Promise(resolve => {
      this.#finishClosing = () => {
        this.#finishClosing = undefined
        this.#drop(new StoreError('CLOSED', `${this.#address}: the connection is closed`))
        resolve()
      }
    })
    if (this.#waitedFor === 0) this.#finishClosing?.()
    return this.#closed
  }

  #flush(): void {
    this.#flushDue = false
    if (this.#queue.length === 0) return
    const redis = this.#redis ?? this.#connect()
    if (!this.#ready) {
      const least = this.#firstAttempt ? this.#settings.connectTimeoutMs : 0
      for (const call of this.#queue) {
        call.cancelDeadline ??= this.#watch(call, Math.max(call.request.timeoutMs, least))
      }
      return
    }
    // As a pipeline of ioredis does, collect the commands' text for a single write.
    let text = ''
    const collector = { write: (data: string) => { text += data } } as Parameters<Redis['sendCommand']>[1]
    const write = (name: string, args: string[]) =>
      redis.sendCommand(new Command(name, args, { replyEncoding: 'utf8' }), collector) as Promise<unknown>
    const sentAt = performance.now()
    for (const call of this.#queue.splice(0)) {
      if (call.settled) continue
      if (call.request.asking) write('asking', []).catch(() => undefined) // the next reply tells
      this.#await(call, write(call.request.command, call.request.args), sentAt)
    }
    if (text) redis.stream.write(text)
  }

  #await(call: Call, sent: Promise<unknown>, sentAt: number): void {
    const { timeoutMs } = call.request
    call.cancelDeadline?.()
    call.cancelDeadline = this.#watch(call, timeoutMs)
    const answered = () => {
      this.#lastReplyAt = performance.now()
      this.#silentSince = undefined
      const usual = this.#settings.timeoutMs
      if ((!call.settled && timeoutMs <= usual) || this.#lastReplyAt - sentAt <= usual) this.#breaker.close()
    }
    sent.then(reply => {
      answered()
      if (this.#settle(call)) call.resolve(reply)
    }, (error: unknown) => {
      if ((error as Error).name === 'ReplyError') answered()
      if (this.#settle(call)) call.reject(storeError(this.#address, error))
    })
  }

  #watch(call: Call, ms: number): () => void {
    return deadline(ms, !call.request.background, () => {
      const now = performance.now(), error = this.#timeout(ms)
      this.#breaker.timedOut(now, error)
      if (this.#settle(call)) call.reject(error)
      if (this.#ready && now - (this.#silentSince ??= now) > MAX_SILENCE_MS) this.#drop(error)
    })
  }

  /** Marks a call as finished, and reports whether it was not yet. */
  #settle(call: Call): boolean {
    if (call.settled) return false
    call.settled = true
    call.cancelDeadline?.()
    if (!call.request.background && --this.#waitedFor === 0) this.#finishClosing?.()
    return true
  }

  #connect(): Redis {
    const { db, connectTimeoutMs } = this.#settings
    const redis = (this.#redis = new Redis({ ...this.#settings.redis, ...SINGLE_USE }))
    const fail = (error: StoreError) => {
      cancelDeadline()
      if (this.#redis !== redis) return
      if (!this.#ready) this.#breaker.open(performance.now(), error)
      this.#drop(error)
    }
    const cancelDeadline = deadline(connectTimeoutMs, false, () => { fail(this.#timeout(connectTimeoutMs)) })
    redis.on('error', error => { fail(storeError(this.#address, error)) })
    redis.on('end', () => { fail(new StoreError('DISCONNECTED', `${this.#address}: the connection was lost`)) })
    redis.on('connect', () => redis.stream.unref())
    // Given the database itself, ioredis would go on in database 0 if SELECT failed.
    redis.connect().then(async () => {
      if (db !== 0) await redis.select(db)
      cancelDeadline()
      if (this.#redis !== redis) return
      this.#ready = true
      this.#firstAttempt = false
      this.#breaker.close()
      this.#flush()
    }).catch((error: unknown) => { fail(storeError(this.#address, error)) })
    return redis
  }

  /** Gives up the socket. ioredis rejects the commands that were written, and this the others. */
  #drop(error: StoreError): void {
    this.#redis?.disconnect()
    this.#redis = this.#silentSince = undefined
    this.#ready = this.#firstAttempt = false
    for (const call of this.#queue.splice(0)) if (this.#settle(call)) call.reject(error)
  }

  #timeout(ms: number): StoreError {
    return new StoreError('TIMEOUT', `${this.#address}: no reply within ${ms} ms`)
  }
}
