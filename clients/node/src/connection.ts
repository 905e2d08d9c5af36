import { Breaker } from './breaker.js'
import { deadline } from './deadline.js'
import { Interrupted, isReply, NotRun, replyError, StoreError, storeError, Unanswered, Unreachable } from './error.js'
import { LOGIN_ERROR, remedyForLink } from './login.js'
import type { Command } from './resp.js'
import { type Link, type LinkSettings, openLink } from './socket.js'
import { performance, setImmediate, setTimeout } from './timers.js'

/** A connection that has answered nothing for so long is replaced: its peer may be gone. */
const MAX_SILENCE_MS = 3000
/** How long a connection that was replaced is still read. Its replies tell the fate of plain charges. */
const LATE_REPLY_MS = 30_000
/** How many links a server may close during their handshakes before that is an outage. */
const HANDSHAKES = 3
/** Its reactions are microtasks. Fake timers replace queueMicrotask. */
const RESOLVED = Promise.resolve()
const ASKING: Command = { command: 'asking', args: [] }

export interface Request extends Command {
  /** Chooses the node of a cluster. By default it is the first argument. */
  key?: string | Buffer
  timeoutMs: number
  /** Sends ASKING first. */
  asking?: boolean
  /** Nobody waits for it, so it keeps neither the process alive nor the connection open. */
  background?: boolean
  /**
   * Whether it tries a server whose breaker is open. By default, it does when a probe is due. With
   * "never", it is also kept from a server that has not answered since a timeout.
   */
  probes?: 'always' | 'never'
  /** Nothing depends on it, so its timeout does not count against the server. */
  optional?: boolean
  /** It is never repeated once it is written, as a charge without an ID must not be. */
  atMostOnce?: boolean
  /** It is not repeated after this has aborted. A reply that is on its way is still read. */
  signal?: AbortSignal | undefined
}

interface Call {
  request: Request
  resolve(reply: unknown): void
  reject(error: StoreError): void
  cancelDeadline: (() => void) | undefined
  /** Set once the command is written. */
  link: Link | undefined
  sentAt: number
  /** Gets the outcome of a written command whose call has ended without it. */
  late: PromiseWithResolvers<unknown> | undefined
  settled: boolean
}

export interface Settings extends LinkSettings {
  /** The shortest timeout of any request. */
  timeoutMs: number
  connectTimeoutMs: number
  /**
   * Is called when a connection that was in use ends. The calls that are not written yet fail with
   * the error that it returns, and otherwise get a new connection.
   */
  onLost(): StoreError | undefined
  /** Is called after each write, for work that is free while the server answers. */
  onWritten(): void
  /** Is told of each rejection of the login, and without an error when the login first works. */
  onLogin(rejection?: StoreError, remedy?: string): void
}

/**
 * Sends commands to one server, each at most once and none after its deadline. It connects when a
 * command needs that. Only a command that is being waited for keeps the process alive.
 */
export class Connection {
  readonly #address: string
  readonly #settings: Settings
  readonly #breaker = new Breaker()
  /** The link in use, and those that were replaced and are still read. */
  readonly #links = new Set<Link>()
  #link: Link | undefined
  #ready = false
  #loginHasWorked = false
  /** How long calls wait for a new link, if that is more than their timeout. */
  #linkTimeoutMs: number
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
    this.#linkTimeoutMs = settings.connectTimeoutMs
  }

  /**
   * Resolves to the reply, or rejects with a StoreError. Unless that is an Unanswered, the command
   * has not taken effect and never will.
   */
  send(request: Request): Promise<unknown> {
    const { cause } = this.#breaker
    if (cause && !this.#mayTry(request)) return Promise.reject(cause)
    if (request.probes === 'never' && this.#silentSince !== undefined) {
      return Promise.reject(new StoreError('TIMEOUT', `${this.#address}: no reply since the last timeout`))
    }
    return new Promise((resolve, reject) => {
      if (!request.background) this.#waitedFor++
      this.#queue.push({ request, resolve, reject, cancelDeadline: undefined, link: undefined, sentAt: 0, late: undefined, settled: false })
      this.#flushSoon()
    })
  }

  /** Whether its last link has failed, so that calls wait less for the next, or not at all. */
  get hasFailed(): boolean {
    return this.#linkTimeoutMs === 0
  }

  /** Closes the sockets once no command is being waited for. */
  close(): Promise<void> {
    this.#closed ??= new Promise(resolve => {
      this.#finishClosing = () => {
        this.#finishClosing = undefined
        this.#detach()
        this.#failQueue(new StoreError('CLOSED', `${this.#address}: the connection is closed`))
        for (const { socket } of this.#links) socket.destroy()
        resolve()
      }
    })
    if (this.#waitedFor === 0) this.#finishClosing?.()
    return this.#closed
  }

  /** Closes the sockets at once. The commands in flight fail. */
  abort(): void {
    void this.close()
    this.#finishClosing?.()
  }

  /** Reports whether a request goes ahead although the breaker is open. */
  #mayTry({ timeoutMs, probes, background }: Request): boolean {
    // A server that is too slow for most calls may still do for one that waits longer.
    const now = performance.now()
    const isLong = timeoutMs > this.#settings.timeoutMs
    const patient = isLong && now - this.#lastReplyAt < timeoutMs
    if ((patient && this.#ready) || probes === 'always') return true
    return probes !== 'never' && this.#breaker.admits(now, isLong && !background)
  }

  /**
   * On an idle link, the write follows as soon as the running code has made its calls. While a reply
   * is awaited, the calls of a whole turn of the event loop share one write.
   */
  #flushSoon(): void {
    if (this.#flushDue) return
    this.#flushDue = true
    if (this.#ready && this.#link?.isIdle) void RESOLVED.then(() => { this.#flushWhenSafe(0) })
    else setImmediate(() => { this.#flushWhenSafe(1) })
  }

  /** turns is how many ends of a turn the queue has waited for. */
  #flushWhenSafe(turns: number): void {
    // The process may have been frozen since it last read the socket. A whole turn shows whether
    // the peer has closed that, which would lose a command that cannot be repeated.
    if (turns < 2 && this.#queue.some(call => call.request.atMostOnce)) {
      setImmediate(() => { this.#flushWhenSafe(turns + 1) })
      return
    }
    this.#flushDue = false
    this.#flush()
  }

  #flush(): void {
    if (this.#ready && !this.#link?.socket.writable) this.#lose() // the server has just closed it
    if (this.#queue.length === 0) return
    if (!this.#link) this.#connect()
    if (!this.#link || !this.#ready) {
      this.#watch(this.#queue.filter(call => !call.cancelDeadline), this.#linkTimeoutMs)
      return
    }
    const link = this.#link
    const calls = this.#queue
    this.#queue = []
    for (const call of calls) {
      if (call.settled) continue
      if (call.request.asking) link.add(ASKING, ignore) // the next reply tells
      call.link = link
      link.add(call.request, (error, reply) => {
        if (error && !isReply(error)) this.#onNoReply(call, link, error)
        else this.#onReply(call, error, reply)
      })
    }
    link.flush()
    // The server is at work by now, so the rest adds nothing to a call's time.
    const sentAt = performance.now()
    for (const call of calls) call.sentAt = sentAt
    this.#watch(calls, 0)
    this.#settings.onWritten()
  }

  #onReply(call: Call, error: Error | undefined, reply: unknown): void {
    this.#lastReplyAt = performance.now()
    this.#silentSince = undefined
    const usualMs = this.#settings.timeoutMs
    const isInTime = (!call.settled && call.request.timeoutMs <= usualMs) || this.#lastReplyAt - call.sentAt <= usualMs
    if (isInTime) this.#breaker.close()
    const cause = error && replyError(this.#address, error)
    if (!this.#loginHasWorked) this.#noteLogin(cause)
    if (this.#settle(call)) {
      if (cause) call.reject(cause)
      else call.resolve(reply)
    } else if (error) {
      call.late?.reject(error)
    } else {
      call.late?.resolve(reply)
    }
  }

  /** The link has ended before the reply. */
  #onNoReply(call: Call, link: Link, error: Error): void {
    const cause = storeError(this.#address, error)
    if (!link.closedByPeer) this.#fail(call, cause)
    else if (this.#settle(call)) call.reject(link.closing ? this.#notRun() : new Interrupted(cause, this.#address, lateReply(call)))
    call.late?.reject(link.closing ? this.#notRun() : error)
  }

  /** Only the reply to a command proves a login: a server without HELLO asks for no password before. */
  #noteLogin(error?: StoreError): void {
    const rejection = error && LOGIN_ERROR.test(error.code) ? error : undefined
    this.#loginHasWorked = !rejection
    this.#settings.onLogin(rejection)
  }

  #notRun(): NotRun {
    return new NotRun('DISCONNECTED', `${this.#address}: the server has closed the connection`)
  }

  /** Starts the deadlines of calls anew. Neighbours with the same one share a timer. */
  #watch(calls: Call[], leastMs: number): void {
    let first: Request | undefined
    let join: ((call: Call) => void) | undefined
    for (const call of calls) {
      if (call.settled) continue
      const { request } = call
      if (!join || request.timeoutMs !== first?.timeoutMs || request.background !== first.background) {
        first = request
        join = this.#startDeadline(Math.max(request.timeoutMs, leastMs), !request.background)
      }
      join(call)
    }
  }

  /**
   * Returns a function that puts a call under the deadline. A burst of thousands can take longer than
   * that on a healthy server, so the time starts again if some of its calls have been answered.
   */
  #startDeadline(ms: number, keepsProcessAlive: boolean): (call: Call) => void {
    const calls: Call[] = []
    let open = 0
    let progress = false
    const expire = () => {
      if (progress) cancel = deadline(ms, keepsProcessAlive, expire)
      else for (const call of calls) if (!call.settled && call.cancelDeadline === leave) this.#expire(call, ms)
      progress = false
    }
    let cancel = deadline(ms, keepsProcessAlive, expire)
    const leave = () => {
      progress = true
      if (--open === 0) cancel()
    }
    return call => {
      call.cancelDeadline?.()
      call.cancelDeadline = leave
      open++
      calls.push(call)
    }
  }

  #expire(call: Call, ms: number): void {
    const now = performance.now()
    const error = this.#timeout(ms)
    this.#fail(call, error)
    if (call.request.optional) return
    this.#breaker.failed(now, error, Math.max(0, ms - this.#settings.timeoutMs))
    if (!this.#link || !this.#ready || now - (this.#silentSince ??= now) <= MAX_SILENCE_MS) return
    const { socket } = this.#link
    setTimeout(() => socket.destroy(), LATE_REPLY_MS).unref()
    this.#linkTimeoutMs = 0
    this.#detach()
  }

  /** Ends a call that has no reply. */
  #fail(call: Call, error: StoreError): void {
    if (!this.#settle(call)) return
    call.reject(call.link ? new Unanswered(error, this.#address, lateReply(call)) : error)
  }

  #failQueue(error: StoreError): void {
    for (const call of this.#queue.splice(0)) this.#fail(call, error)
  }

  /** Marks a call as finished, and reports whether it was not yet. */
  #settle(call: Call): boolean {
    if (call.settled) return false
    call.settled = true
    call.cancelDeadline?.()
    if (!call.request.background && --this.#waitedFor === 0) this.#finishClosing?.()
    return true
  }

  #connect(attempt = 1): void {
    const { timeoutMs, connectTimeoutMs } = this.#settings
    const began = performance.now()
    let link: Link | undefined
    const fail = (error: StoreError) => {
      cancelDeadline()
      link?.socket.destroy() // which fails the commands that were written
      if (link) this.#links.delete(link)
      if (this.#link !== link) return
      if (this.#ready) {
        this.#lose()
        return
      }
      this.#detach()
      // A node that stops turns a link away at once, and the same address may lead to another next time.
      const hasWorked = this.#linkTimeoutMs > 0 && this.#lastReplyAt > -Infinity
      if (hasWorked && link?.closedByPeer && attempt < HANDSHAKES && this.#queue.length > 0) {
        this.#connect(attempt + 1)
        return
      }
      this.#linkTimeoutMs = 0
      const wasInOutage = this.#breaker.cause !== undefined
      if (error.code !== 'TIMEOUT' && this.#lastReplyAt > -Infinity) this.#breaker.failed(performance.now(), error)
      else this.#breaker.open(performance.now(), error)
      this.#failQueue(wasInOutage ? error : new Unreachable(error.code, error.message))
    }
    const ready = () => {
      cancelDeadline()
      if (this.#link !== link) return
      this.#ready = true
      // A distant server that closes this link needs as long for the next, and has not failed.
      this.#linkTimeoutMs = Math.min(connectTimeoutMs, Math.round(timeoutMs + performance.now() - began))
      this.#breaker.close()
      this.#flush()
    }
    const cancelDeadline = deadline(connectTimeoutMs, false, () => { fail(this.#timeout(connectTimeoutMs)) })
    try {
      link = openLink(this.#address, this.#settings, ready, cause => {
        const error = storeError(this.#address, cause)
        const remedy = remedyForLink(cause)
        if (remedy) this.#settings.onLogin(error, remedy)
        fail(error)
      })
      this.#link = link
      this.#links.add(link)
    } catch (error) { // as for a TLS key that cannot be read
      fail(storeError(this.#address, error))
    }
  }

  #lose(): void {
    this.#detach()
    const error = this.#settings.onLost()
    if (error) this.#failQueue(error)
  }

  /** Has further calls use a new link. */
  #detach(): void {
    this.#link = undefined
    this.#silentSince = undefined
    this.#ready = false
  }

  #timeout(ms: number): StoreError {
    return new StoreError('TIMEOUT', `${this.#address}: no reply within ${ms} ms`)
  }
}

function lateReply(call: Call): Promise<unknown> {
  call.late = Promise.withResolvers()
  call.late.promise.catch(ignore) // not every caller asks for it
  return call.late.promise
}

function ignore(): void {}
