import net from 'node:net'
import tls from 'node:tls'
import { AbstractConnector, Redis, type RedisOptions } from 'ioredis'
import { mayRejectName, rejectsLogin } from './login.js'
import { setImmediate } from './timers.js'
import { type Credentials, splitAddress } from './url.js'

/** One ioredis client is one socket. It never reconnects, queues or sends a command again. */
const SINGLE_USE: RedisOptions = {
  retryStrategy: null, enableOfflineQueue: false, enableReadyCheck: false,
  autoResendUnfulfilledCommands: false, maintNotifications: 'disabled', disableClientInfo: true,
  connectTimeout: 0,
}

/** A connection of this name gets the closing notice. */
const CLIENT_NAME = 'cellserver-limiter'
/** The last bytes before a planned close: no command that is still unanswered has run, or will. */
const CLOSING_NOTICE = Buffer.from('>1\r\n+closing\r\n')

export interface Login extends Credentials {
  tls: tls.ConnectionOptions | undefined
  db: number
}

/** A socket of our own, on which ioredis writes commands and reads replies. */
export interface Link {
  socket: net.Socket
  redis: Redis
  /** Whether the server has sent the closing notice. */
  closing: boolean
}

/** Reports whether the other end has closed or reset a link, as opposed to this process. */
export function closedByPeer({ socket, closing }: Link): boolean {
  return closing || socket.readableEnded || isReset(socket.errored)
}

function isReset(error: NodeJS.ErrnoException | null | undefined): boolean {
  return error?.code === 'ECONNRESET' || error?.code === 'EPIPE'
}

/**
 * Connects and logs in. It calls ready at most once, and failed for every fault and at the socket's
 * end. The socket does not keep the process alive.
 */
export function openLink(address: string, login: Login, ready: () => void, failed: (cause: unknown) => void): Link {
  const place = address.startsWith('/') ? { path: address } : splitAddress(address)
  const socket = login.tls ? tls.connect({ ...place, ...login.tls }) : net.connect(place)
  class Connector extends AbstractConnector {
    constructor() {
      super(0)
    }

    override connect(): Promise<net.Socket> {
      return Promise.resolve(socket)
    }

    override disconnect(): void {
      socket.destroy()
    }
  }
  const { username, password = username && '' } = login
  const redis = new Redis({ ...SINGLE_USE, ...place, username, password, tls: login.tls, Connector })
  const link = { socket, redis, closing: false }
  nameInHandshake(redis, failed)
  readAfterFailedWrite(socket)
  onClosingNotice(socket, () => {
    link.closing = true
    failed(new Error('the server has closed the connection'))
  })
  redis.on('error', failed)
  socket.unref()
  socket.on('error', failed)
  socket.on('close', () => { failed(new Error('the connection was lost')) })

  // The event "ready" of ioredis goes through process.nextTick, which Jest's fake timers replace.
  let loggedIn = false
  const lookSoon = () => setImmediate(() => {
    if (loggedIn || redis.status !== 'ready') return
    loggedIn = true
    socket.off('data', lookSoon)
    // Given the database itself, ioredis would go on in database 0 if SELECT failed.
    if (login.db === 0) ready()
    else redis.select(login.db).then(ready, failed)
  })
  socket.on('data', lookSoon)
  return link
}

/**
 * Adds the name to the HELLO of ioredis, whose own option would send CLIENT SETNAME, which needs a
 * permission. A proxy that rejects the name gets a plain HELLO.
 */
function nameInHandshake(redis: Redis, failed: (cause: unknown) => void): void {
  const hello = (words: (string | number)[]) => redis.call('hello', [...words, 'SETNAME', CLIENT_NAME]).catch((cause: unknown) => {
    if (mayRejectName(cause)) return redis.call('hello', words)
    if (!rejectsLogin(cause)) throw cause
    // After some rejections, ioredis would print a warning and go on. So it must not see them.
    failed(cause)
    throw new Error('the login is rejected')
  })
  Object.assign(redis, { hello })
}

/**
 * Node destroys a socket whose write fails, with the replies and the closing notice that it has not
 * read yet. After a reset, reading ends the socket too, but only when it has delivered those.
 */
function readAfterFailedWrite(socket: net.Socket): void {
  type Done = (error?: Error | null) => void
  const ignoreReset = (done: Done): Done => error => { done(isReset(error) ? null : error) }
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk, encoding, done) => { write(chunk, encoding, ignoreReset(done)) }
  if (writev) socket._writev = (chunks, done) => { writev(chunks, ignoreReset(done)) }
}

/** ioredis ignores the notice. It reads each chunk first, so the replies before the notice are not lost. */
function onClosingNotice(socket: net.Socket, noticed: () => void): void {
  const size = CLOSING_NOTICE.length
  let tail: Buffer = Buffer.alloc(0)
  socket.on('data', (data: Buffer) => {
    tail = data.length >= size ? data : Buffer.concat([tail.subarray(-size), data])
    if (tail.length >= size && CLOSING_NOTICE.compare(tail, tail.length - size) === 0) noticed()
  })
}
