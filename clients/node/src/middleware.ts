// What the middleware of all frameworks has in common.
import type { IncomingMessage } from 'node:http'
import { addressKey, type AddressOptions } from './address.js'
import type { Decision } from './decision.js'
import { fieldKey } from './field.js'
import type { Limiter } from './limiter.js'
import { check, checkFields, type Limits, readLimits } from './limits.js'

/** The limits of all requests, or a function for those of one. With an empty array it is exempt. */
export type RequestLimits<Request> = Limits | ((request: Request) => Limits | Promise<Limits>)

type Key = string | number | null | undefined

export interface RateLimitOptions<Request> extends AddressOptions {
  /**
   * Identifies the caller. It is given the default key, which also applies if it returns null or
   * undefined: that of the header if one is named, or else the client's address.
   */
  key?: (request: Request, defaultKey: string) => Key | Promise<Key>
  /** Identifies the caller by a hash of this header, or by its address if the header is missing. */
  header?: string
}

/** What is needed of Node's request. A framework on another runtime has only the headers. */
export type Message = Pick<IncomingMessage, 'headers'> & Partial<Pick<IncomingMessage, 'rawHeaders' | 'socket'>>

const decisions = new WeakMap<object, Decision>()

/** Returns the latest decision on a request of Express or Fastify, or on a context of Hono. */
export function decisionOf(request: object): Decision | undefined {
  return decisions.get(request)
}

/** Checks the settings, and returns a function that decides on a request. */
export function decider<Request extends object>(
  limiter: Limiter, limits: RequestLimits<Request>, options: RateLimitOptions<Request>,
): (request: Request, message: Message) => Promise<Decision> {
  check(typeof (limiter as Partial<Limiter> | undefined)?.check === 'function', 'the first argument is a Limiter')
  checkFields(options, ['key', 'header', 'trustedProxies', 'trustUnixSocket', 'ipv6Bits'])
  if (typeof limits !== 'function') readLimits(limits)
  const { key } = options, header = options.header?.toLowerCase(), addressOf = addressKey(options)
  check(key === undefined || typeof key === 'function', 'key is a function')
  check(header === undefined || /^[\w!#$%&'*+.^`|~-]+$/.test(header), 'header is the name of a header')
  const ignoresProxies = !options.trustedProxies && !options.trustUnixSocket
  let warned = false

  return async (request, message) => {
    const { socket, headers } = message, forwardedFor = headers['x-forwarded-for']?.toString()
    // A TCP socket that was closed has no addresses either, and must not pass for a trusted proxy.
    const unixSocket = socket?.destroyed === false && !socket.remoteAddress && !socket.localAddress
    const address = addressOf(socket?.remoteAddress, unixSocket, forwardedFor)
    const defaultKey = header ? fieldKey(header, firstValue(message, header), address) : address
    const id = (key && (await key(request, defaultKey))) ?? defaultKey
    if (!warned && id === address && ((ignoresProxies && forwardedFor) || !socket)) {
      warned = true
      limiter.log.warn('address', socket
        ? 'X-Forwarded-For is ignored. Behind a proxy, set trustedProxies, or all clients share one limit'
        : 'requests have no address here, so all clients share one limit unless you set key')
    }
    const decision = await limiter.check(id, typeof limits === 'function' ? await limits(request) : limits)
    decisions.set(request, decision)
    return decision
  }
}

/** Node joins the lines of a repeated header, by which a caller could get a new key. */
function firstValue({ rawHeaders = [], headers }: Message, name: string): string | undefined {
  const at = rawHeaders.findIndex((text, i) => i % 2 === 0 && text.toLowerCase() === name)
  return at >= 0 ? rawHeaders[at + 1] : headers[name]?.toString()
}
