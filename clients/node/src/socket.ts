import net from 'node:net'
import tls from 'node:tls'
import { AbstractConnector, Redis, type RedisOptions } from 'ioredis'
import { setImmediate } from './timers.js'
import { type Credentials, splitAddress } from './url.js'

/** One ioredis client is one socket. It never reconnects, queues or sends a command again. */
const SINGLE_USE: RedisOptions = {
  retryStrategy: null, enableOfflineQueue: false, enableReadyCheck: false,
  autoResendUnfulfilledCommands: false, maintNotifications: 'disabled', disableClientInfo: true,
  connectTimeout: 0,
}

export interface Login extends Credentials {
  tls: tls.ConnectionOptions | undefined
  db: number
}

/** A socket of our own, on which ioredis writes commands and reads replies. */
export interface Link {
  socket: net.Socket
  redis: Redis
}

/** Reports whether the other end has closed or reset a link, as opposed to this process. */
export function closedByPeer({ socket }: Link): boolean {
  const error: NodeJS.ErrnoException | null = socket.errored
  return socket.readableEnded || error?.code === 'ECONNRESET' || error?.code === 'EPIPE'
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
  return { socket, redis }
}
