// What the middleware of all frameworks has in common.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { addressKey, type AddressOptions, withoutAddress } from './address.js'
import type { Decision } from './decision.js'
import { fieldKey, firstValue } from './field.js'
import type { Key } from './key.js'
import type { Limiter } from './limiter.js'
import { check, checkFields, type Limits, readLimits } from './limits.js'
import { fieldText, type FieldValue } from './response.js'

/** The limits of all requests, or a function for those of one. With an empty array it is exempt. */
export type RequestLimits<Request> = Limits | ((request: Request) => Limits | Promise<Limits>)

type OptionalKey = Key | null | undefined

export interface RateLimitOptions<Request> extends AddressOptions {
  /**
   * Identifies the caller. It is given the default key, which also applies if it returns null or
   * undefined: that of the header if one is named, or else the client's address.
   */
  key?: (request: Request, defaultKey: string) => OptionalKey | Promise<OptionalKey>
  /** Identifies the caller by a hash of this header, or by its address if the header is missing. */
  header?: string
}

/** Node's request and response. A framework on another runtime has neither. */
export interface Exchange {
  incoming?: Partial<Pick<IncomingMessage, 'rawHeaders' | 'socket'>>
  outgoing?: ServerResponse
}

/** The status for a request whose peer is gone. Only the application's log sees it. */
export const PEER_GONE = 400

const decisions = new WeakMap<object, Decision>()

/** Returns the latest decision on a request of Express or Fastify, or on a context of Hono. */
export function decisionOf(request: object): Decision | undefined {
  return decisions.get(request)
}

/**
 * Checks the settings, and returns a function that decides on a request. headerOf reads a header as
 * the application sees it.
 *
 * There is no decision if the peer is gone and its address with it. Such a request must not reach
 * the handler: a key that is made of the address, perhaps by the application, would be a new one.
 */
export function decider<Request extends object>(
  limiter: Limiter, limits: RequestLimits<Request>, options: RateLimitOptions<Request> & { onRefusal?: unknown },
  headerOf: (request: Request, name: string) => FieldValue,
): (request: Request, exchange: Exchange) => Promise<Decision | undefined> {
  check(typeof (limiter as Partial<Limiter> | undefined)?.check === 'function', 'the first argument is a Limiter')
  checkFields(options, ['key', 'header', 'trustedProxies', 'trustUnixSocket', 'ipv6Bits', 'onRefusal'])
  if (typeof limits !== 'function') readLimits(limits, limiter.log)
  const { key, onRefusal } = options
  const header = options.header?.toLowerCase()
  const addressOf = addressKey(options)
  check(key === undefined || typeof key === 'function', 'key is a function')
  check(onRefusal === undefined || typeof onRefusal === 'function', 'onRefusal is a function')
  check(header === undefined || /^[\w!#$%&'*+.^`|~-]+$/.test(header), 'header is the name of a header')

  const identify = async (request: Request, { incoming, outgoing }: Exchange) => {
    const socket = incoming?.socket ?? outgoing?.socket ?? undefined // a request that was read in part has none
    const peer = socket?.remoteAddress
    const kind = peer ? 'tcp' : withoutAddress(socket)
    if (kind === 'gone' || (!socket && incoming?.socket === null)) return undefined
    const read = (name: string) => fieldText(headerOf(request, name))
    let ignored = false
    const address = addressOf(peer, kind === 'unix', read('x-forwarded-for'), () => { ignored = true })
    const defaultKey = header ? fieldKey(header, firstValue(header, read(header), incoming?.rawHeaders), address) : address
    const id = (key && (await key(request, defaultKey))) ?? defaultKey
    if ((ignored || address === 'unknown') && typeof id === 'string' && id.includes(address)) {
      warnOfSharedKey(limiter, ignored && kind !== 'other', peer)
    }
    return id
  }

  return async (request, exchange) => {
    const id = await identify(request, exchange)
    const chosen = typeof limits === 'function' ? await limits(request) : limits
    const exempt = Array.isArray(chosen) && chosen.length === 0
    if (id === undefined && !exempt) return undefined
    const decision = await limiter.check(id ?? 'unknown', chosen)
    decisions.set(request, decision)
    return decision
  }
}

/** To Express and Fastify, an error that is falsy means that the request may go on. */
export function asError(thrown: unknown): Error {
  return (thrown as Error | undefined) || new Error('cellserver: a function of the middleware has failed')
}

function warnOfSharedKey(limiter: Limiter, proxied: boolean, peer: string | undefined): void {
  const option = peer ? `add ${peer} to trustedProxies` : 'set trustUnixSocket'
  limiter.log.once(proxied ? 'proxy' : 'address', proxied
    ? `X-Forwarded-For is ignored. If it comes from your proxy, ${option}, or all clients share one limit`
    : 'requests have no address here, so all clients share one limit unless you set key')
}
