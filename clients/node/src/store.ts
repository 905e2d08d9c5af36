import { isIP } from 'node:net'
import { checkServerIdentity, type ConnectionOptions } from 'node:tls'
import { Connection, type Request } from './connection.js'
import { waitAtMost } from './deadline.js'
import { closedError, Interrupted, NotRun, rejectedPolicy, StoreError, Unreachable } from './error.js'
import type { Log } from './log.js'
import { LoginState } from './login.js'
import { performance, sleep } from './timers.js'
import { announced, type Ask, readRole, readTopology, slotOf, type Topology } from './topology.js'
import { splitAddress, type Target } from './url.js'

// How often the topology is read: while calls fail or are redirected, from Sentinels, and otherwise.
const FAST_REFRESH_MS = 250
const SENTINEL_REFRESH_MS = 1000
const SLOW_REFRESH_MS = 10_000
/** How long a server may take to tell the topology before the next one is asked as well. */
const NEXT_SERVER_DELAY_MS = 100
/** The same for Sentinels. It is longer, since the next one may know an older master. */
const NEXT_SENTINEL_DELAY_MS = 300
export const CONNECT_TIMEOUT_MS = 1000
const MAX_REDIRECTS = 16
/** The codes of errors that give no reason to read the topology again. */
const FROM_THE_RIGHT_MASTER = ['ERR', 'NOPERM', 'ASK', 'OOM']

type Answer = Topology & { source: string }

/** Routes commands to a server, to the master that Sentinels name, or within a cluster. */
export class Store {
  readonly login = new LoginState()
  readonly #target: Target
  readonly #tls: ConnectionOptions | undefined
  readonly #timeoutMs: number
  readonly #connectTimeoutMs: number
  /** The application's logger may refer to the Limiter, which a Store must not keep alive. */
  readonly #log: WeakRef<Log>
  /** Is called after each write. It must not refer to the Limiter either. */
  readonly #onWritten: () => void
  readonly #connections = new Map<string, Connection>()
  /** Those that are no longer used, but still wait for replies. */
  readonly #closing = new Set<Connection>()
  /** The servers to ask for the topology. The one that answered last comes first. */
  #sources: string[]
  #masters: string[] = []
  /** Why the last attempt to read the topology has failed. */
  #failure: StoreError | undefined
  #starting: Promise<void> | undefined
  /** Set while the Sentinels are asked because the connection to the master was lost. */
  #relocating: Promise<void> | undefined
  /** Set while a cluster is asked because a master has taken no connection. */
  #rerouting: Promise<void> | undefined
  #refreshes = 0
  #stale = false
  /** A server that has answered as a replica does. By now its name may lead to the master. */
  #demoted: string | undefined
  #paused = false
  #closed = false

  constructor(target: Target, tls: ConnectionOptions | undefined, timeoutMs: number, log: Log, onWritten: () => void) {
    this.#target = target
    this.#tls = tls ?? (target.tls ? {} : undefined)
    this.#timeoutMs = timeoutMs
    this.#connectTimeoutMs = Math.max(CONNECT_TIMEOUT_MS, timeoutMs)
    this.#log = new WeakRef(log)
    this.#onWritten = onWritten
    this.#sources = target.addresses
    this.#starting = this.#refresh(false).then(() => {
      this.#starting = undefined
      void this.#keepFresh()
    })
  }

  /**
   * Sends a command to the master of its key. It is sent again after a reply or a closing notice
   * which says that it was not executed, and once if the peer closes the connection without a
   * notice. Calls wait for the first attempt to find the store.
   */
  async send(request: Request): Promise<unknown> {
    if (this.#paused) this.#resume()
    if (this.#starting) await this.#starting
    // Only a call logs this, and never a timer, since Jest fails a run for a line that comes after its tests.
    if (this.#failure && !request.background && !this.#closed && !this.login.rejection) this.#log.deref()?.unreachable(this.#failure)
    if (this.#relocating) await this.#awaitMaster(request)
    const key = request.key ?? request.args[0] ?? '', giveUpAt = performance.now() + request.timeoutMs
    for (let address = this.#masterOf(key), redirects = 0; ;) {
      try {
        return await this.#connection(address).send(request)
      } catch (error) {
        if (error instanceof Interrupted && !request.atMostOnce && !request.signal?.aborted) {
          return this.#repeat(request, error)
        }
        const { code, message } = error as StoreError
        if (error instanceof NotRun && !request.signal?.aborted && redirects++ < MAX_REDIRECTS) {
          await this.#awaitMaster(request)
          address = this.#masterOf(key)
          request = { ...request, asking: false }
          continue
        }
        const mayHaveMoved = error instanceof Unreachable && this.#masters.length > 1 && !request.asking
        if (mayHaveMoved && redirects++ < MAX_REDIRECTS && await this.#hasNewMaster(key, address, request)) {
          address = this.#masterOf(key)
          continue
        }
        const nodeIsUnknown = / \?:\d+$/.test(message) // as a redirection says it
        if (nodeIsUnknown || !FROM_THE_RIGHT_MASTER.includes(code)) this.#stale = true
        if (code === 'READONLY' || code === 'MASTERDOWN') this.#demoted = address
        if ((code === 'MOVED' || code === 'ASK') && !nodeIsUnknown && redirects++ < MAX_REDIRECTS) {
          address = announced(message.slice(message.lastIndexOf(' ') + 1), address)
          if (code === 'MOVED' && this.#masters.length > 1) {
            this.#notePromotion(address)
            this.#masters[slotOf(key)] = address
          }
        } else if (code === 'TRYAGAIN' && performance.now() < giveUpAt) {
          await sleep(1, !request.background) // its keys are on both sides of a slot's migration
          address = this.#masterOf(key)
          redirects = 0
        } else {
          throw error
        }
        request = { ...request, asking: code === 'ASK' }
      }
    }
  }

  /** Stops looking for the store until the next command. */
  pause(): void {
    this.#paused = true
  }

  #resume(): void {
    if (this.#masters.length === 0) {
      this.#starting ??= this.#refresh(false).then(() => { this.#starting = undefined })
    }
    this.#paused = false
  }

  async isCluster(): Promise<boolean> {
    if (this.#starting) await this.#starting
    return this.#masters.length > 1
  }

  async close(): Promise<void> {
    if (this.#starting) await this.#starting // after the calls that wait for it
    this.#closed = true
    await Promise.all([...this.#connections.values()].map(connection => connection.close()))
  }

  /** Closes at once. The commands in flight fail. */
  abort(): void {
    this.#closed = true
    for (const connection of [...this.#connections.values(), ...this.#closing]) connection.abort()
  }

  /**
   * A server that changes its master or drops an idle client has answered all that it has executed.
   * Only after a crash or a fault of the network can the repetition count a second time.
   */
  async #repeat(request: Request, first: Interrupted): Promise<unknown> {
    try {
      return await this.send({ ...request, asking: false, atMostOnce: true })
    } catch (cause) {
      // An unknown policy has failed the first write too, and the call must go on without it.
      const error = cause as StoreError
      throw rejectedPolicy(error) ? error : first.withCause(error)
    }
  }

  #masterOf(key: string | Buffer): string {
    if (this.#closed) throw closedError()
    const address = this.#masters[this.#masters.length > 1 ? slotOf(key) : 0]
    if (address === undefined) throw this.#failure as StoreError
    return address
  }

  /**
   * A master that was replaced can go on taking writes for a while, which are then lost. So no
   * command goes over a new connection until the Sentinels have been asked.
   */
  #onLost(address: string): StoreError | undefined {
    this.#stale = true
    if (!this.#target.masterSet || address !== this.#masters[0]) return undefined
    this.#relocating ??= this.#refresh(true).then(() => { this.#relocating = undefined })
    return new NotRun('DISCONNECTED', `${address}: the connection was lost`)
  }

  async #awaitMaster({ timeoutMs }: Request): Promise<void> {
    if (this.#relocating) await waitAtMost(timeoutMs, this.#relocating)
    if (this.#relocating) throw new StoreError('TIMEOUT', `no Sentinel has named the master within ${timeoutMs} ms`)
  }

  /** Reports whether a fresh slot map names another master than the one that a call could not reach. */
  async #hasNewMaster(key: string | Buffer, former: string, { timeoutMs }: Request): Promise<boolean> {
    if (this.#masterOf(key) === former) {
      this.#rerouting ??= this.#refresh(true).then(() => { this.#rerouting = undefined })
      await waitAtMost(timeoutMs, this.#rerouting)
    }
    return this.#masterOf(key) !== former
  }

  /** A node that becomes a master starts afresh, although it has failed before, as during its restart. */
  #notePromotion(address: string): void {
    if (this.#connections.get(address)?.hasFailed && !this.#masters.includes(address)) this.#disconnect(address)
  }

  async #keepFresh(): Promise<void> {
    const interval = this.#target.masterSet ? SENTINEL_REFRESH_MS : SLOW_REFRESH_MS
    for (let due = performance.now() + interval; ;) {
      await sleep(FAST_REFRESH_MS, false)
      if (this.#closed) return
      if (this.#paused || this.#starting || this.#relocating || this.#rerouting) continue
      if (!this.#stale && performance.now() < due) continue
      due = performance.now() + interval
      await this.#refresh(true)
    }
  }

  /** Reads the topology, and closes the connections that it does not need. It never rejects. */
  async #refresh(background: boolean): Promise<void> {
    const turn = ++this.#refreshes
    const trusted = this.#stale ? undefined : this.#masters[0]
    this.#stale = false
    if (this.#demoted) this.#disconnect(this.#demoted)
    this.#demoted = undefined
    try {
      const { source, masters, members } = await (this.#target.masterSet
        ? this.#askSentinels(trusted, background)
        : this.#askAny(this.#sources, background))
      if (turn !== this.#refreshes) return // the master was lost meanwhile, so this may be out of date
      for (const member of members) if (masters.includes(member)) this.#notePromotion(member)
      this.#failure = undefined
      this.#masters = masters
      this.#sources = [...new Set([source, ...members, ...this.#target.addresses])]
      for (const address of this.#connections.keys()) {
        if (address !== masters[0] && !this.#sources.includes(address)) this.#disconnect(address)
      }
    } catch (error) {
      // Calls that fail with it were not sent, so it must not be an Unanswered or a Rejection.
      const { code, message } = error as StoreError
      this.#failure = new StoreError(code, message)
      this.#stale = true
    }
  }

  /**
   * A Sentinel can be out of date, so the server that it names must confirm that it is a master,
   * unless it is the trusted one. If none does, the first answer stands that was not disproved.
   */
  async #askSentinels(trusted: string | undefined, background: boolean): Promise<Answer> {
    let unproved: Answer | undefined
    let failure: StoreError | undefined
    for (let sources = this.#sources; sources.length > 0;) {
      let answer: Answer
      try {
        answer = await this.#askAny(sources, background)
      } catch (error) {
        const { code, message } = error as StoreError
        failure ??= new StoreError(code, `no Sentinel has named the master: ${message}`)
        break
      }
      const { source, masters: [master = ''] } = answer
      if (master === trusted) return answer
      const role = await Promise.race([
        readRole(this.#asker(master, background)).catch(() => undefined),
        sleep(NEXT_SENTINEL_DELAY_MS, false).then(() => 'slow'),
      ])
      if (role === 'master' || role === 'slow') return answer
      if (role) failure ??= new StoreError('READONLY', `${source}: this Sentinel names ${master}, which is not a master`)
      else unproved ??= answer
      sources = sources.filter(other => other !== source)
    }
    if (unproved) return unproved
    throw failure as StoreError
  }

  /** Asks one server after the other, and rejects with the error of the first. */
  async #askAny(sources: string[], background: boolean): Promise<Answer> {
    const answers: Promise<Answer>[] = []
    for (const source of sources) {
      answers.push(readTopology(this.#target, source, this.#asker(source, background)).then(topology => ({ ...topology, source })))
      const answer = await Promise.race([
        Promise.any(answers).catch(() => undefined),
        sleep(this.#target.masterSet ? NEXT_SENTINEL_DELAY_MS : NEXT_SERVER_DELAY_MS, false),
      ])
      if (answer) return answer
    }
    return Promise.any(answers).catch((error: AggregateError) => { throw error.errors[0] })
  }

  #asker(address: string, background: boolean): Ask {
    return (command, ...args) => {
      const send = () => this.#connection(address).send({ command, args, timeoutMs: this.#connectTimeoutMs, background })
      return send().catch((error: unknown) => {
        if (error instanceof Interrupted || error instanceof NotRun) return send()
        throw error
      })
    }
  }

  #connection(address: string): Connection {
    if (this.#closed) throw closedError()
    let connection = this.#connections.get(address)
    if (!connection) {
      const target = this.#target, isSentinel = target.masterSet && target.addresses.includes(address)
      const { username, password } = isSentinel ? target.sentinel : target
      connection = new Connection(address, {
        username, password, tls: this.#tlsFor(address),
        db: isSentinel ? 0 : target.db, timeoutMs: this.#timeoutMs, connectTimeoutMs: this.#connectTimeoutMs,
        onLost: () => this.#onLost(address),
        onWritten: this.#onWritten,
        onLogin: (rejection, remedy) => {
          if (rejection) this.login.rejected(rejection, remedy)
          else if (!isSentinel) this.login.worked()
        },
      })
      this.#connections.set(address, connection)
    }
    return connection
  }

  #disconnect(address: string): void {
    const connection = this.#connections.get(address)
    if (!connection) return
    this.#connections.delete(address)
    this.#closing.add(connection)
    void connection.close().then(() => this.#closing.delete(connection))
  }

  /**
   * Clusters and Sentinels mostly announce IP addresses, while certificates mostly have names. So an
   * announced IP address may also have a certificate for the URL's first host.
   */
  #tlsFor(address: string): ConnectionOptions | undefined {
    const seeds = this.#target.addresses, { host } = splitAddress(address)
    if (!this.#tls || this.#tls.servername || address.startsWith('/')) return this.#tls
    const name = isIP(host) && !seeds.includes(address) ? splitAddress(seeds[0]).host : host
    if (isIP(name)) return this.#tls
    return {
      servername: name,
      checkServerIdentity: (_, peer) => checkServerIdentity(host, peer) && checkServerIdentity(name, peer),
      ...this.#tls,
    }
  }
}
