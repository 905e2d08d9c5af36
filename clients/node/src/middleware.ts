// What the middleware of all frameworks has in common.
import { addressKey, type AddressOptions, clientKeys, hasLostPeer, UNKNOWN } from './address.js'
import { check, checkFields } from './check.js'
import { type Cost, replaceCosts } from './costs.js'
import type { Decision } from './decision.js'
import { type Exchange, isOver, whenOver } from './ending.js'
import { fieldKey, firstValue } from './field.js'
import type { Key } from './key.js'
import type { Limiter } from './limiter.js'
import { type Limits, readLimits } from './limits.js'
import { cancel, type Reservation } from './reservation.js'
import { fieldText, type FieldValue } from './response.js'

/** The limits of all requests, or a function for those of one. With an empty array it is exempt. */
export type RequestLimits<Request> = Limits | ((request: Request) => Limits | Promise<Limits>)

type OptionalKey = Key | null | undefined

export interface RateLimitOptions<Request> extends AddressOptions {
  /**
   * Identifies the caller. It is given the default key, which also applies if it returns null, undefined
   * or an empty key: that of the header if one is named, or else the client's address.
   */
  key?: (request: Request, defaultKey: string) => OptionalKey | Promise<OptionalKey>
  /** Identifies the caller by a hash of this header, or by its address if the header is missing. */
  header?: string
}

export interface ReserveMiddlewareOptions<Request> extends RateLimitOptions<Request> {
  /**
   * The estimate, or a function that returns that of a request. A number replaces the cost of each
   * limit, and an object those that it names.
   */
  cost?: Cost | ((request: Request) => Cost | Promise<Cost>)
}

/** The status for a request whose peer is gone. Only the application's log sees it. */
export const PEER_GONE = 400

/** Decides on a request. Without a decision, its peer is gone, and it must not reach the handler. */
export type Decide<Request> = (request: Request, exchange: Exchange) => Promise<Decision | undefined>

const OPTIONS = ['key', 'header', 'trustedProxies', 'trustUnixSocket', 'ipv6Bits', 'onRefusal']

// These name properties of a request. A WeakMap would cost each request more than its headers do.
const DECISION = Symbol('cellserver.decision')
const RESERVATIONS = Symbol('cellserver.reservations')

interface Marked {
  [DECISION]?: Decision
  /** The latest comes last. */
  [RESERVATIONS]?: Reservation[]
  /** In NestJS on Fastify, middleware gets Node's request, and a handler gets Fastify's, which wraps that. */
  raw?: Marked
}

/** Returns the latest decision on a request of Express or Fastify, or on a context of Hono. */
export function decisionOf(request: object): Decision | undefined {
  const marked = request as Marked | undefined
  return marked?.[DECISION] ?? marked?.raw?.[DECISION]
}

/**
 * Returns the latest reservation for a request of Express or Fastify, or for a context of Hono. It
 * throws a TypeError if no reserve middleware has run for it.
 */
export function reservationOf(request: object): Reservation {
  const marked = request as Marked | undefined
  const reservation = (marked?.[RESERVATIONS] ?? marked?.raw?.[RESERVATIONS])?.at(-1)
  check(reservation, 'reservationOf wants the request, or the context of Hono, of a route with the reserve middleware')
  return reservation
}

/**
 * Checks the settings, and returns a function that decides on a request. headerOf reads a header as
 * the application sees it.
 *
 * There is no decision if the peer is gone and its address with it. Such a request must not reach
 * the handler: a key that is made of the address, perhaps by the application, would be a new one.
 * Nor is there one if the peer of a reservation has gone meanwhile, which then costs nothing.
 */
export function decider<Request extends object>(
  limiter: Limiter, limits: RequestLimits<Request>, options: ReserveMiddlewareOptions<Request> & { onRefusal?: unknown },
  reserving: boolean, headerOf: (request: Request, name: string) => FieldValue,
): Decide<Request> {
  check(typeof (limiter as Partial<Limiter> | undefined)?.check === 'function', 'the first argument is a Limiter')
  checkFields(options, reserving ? [...OPTIONS, 'cost'] : OPTIONS)
  const { cost } = options
  // No key is this text, so the limits for the request's caller differ from those that name one.
  const items = typeof limits === 'function' ? [] : readLimits(limits, '\udc00', limiter.log)
  if (cost !== undefined && typeof cost !== 'function') replaceCosts(items, cost)
  const { key, onRefusal } = options
  const header = options.header?.toLowerCase()
  const addressOf = clientKeys(options)
  check(key === undefined || typeof key === 'function', 'key is a function')
  check(onRefusal === undefined || typeof onRefusal === 'function', 'onRefusal is a function')
  check(header === undefined || /^[\w!#$%&'*+.^`|~-]+$/.test(header), 'header is the name of a header')

  const identify = async (request: Request, { incoming, outgoing }: Exchange) => {
    const socket = incoming?.socket ?? outgoing?.socket ?? undefined // a request that was read in part has none
    const peer = socket?.remoteAddress
    const isGone = socket ? !peer && hasLostPeer(socket) : incoming?.socket === null
    if (isGone) return undefined
    const read = (name: string) => fieldText(headerOf(request, name))
    let ignored = false
    const address = addressOf(peer, read('x-forwarded-for'), () => { ignored = true })
    const defaultKey = header ? fieldKey(header, firstValue(header, read(header), incoming?.rawHeaders), address) : address
    const id = key ? orDefault(await key(request, defaultKey), defaultKey) : defaultKey
    if ((ignored || address === UNKNOWN) && typeof id === 'string' && id.includes(address)) warnOfSharedKey(limiter, ignored, peer)
    return id
  }

  const reserve = async (request: Request, exchange: Exchange, id: Key, chosen: Limits) => {
    const reservation = await limiter.reserve(id, chosen, { cost: typeof cost === 'function' ? await cost(request) : cost })
    const marked: Marked = request
    marked[RESERVATIONS] = [...(marked[RESERVATIONS] ?? []), reservation]
    if (isOver(exchange)) return undefined
    if (reservation.decision.allowed) whenOver(exchange, () => void reservation.settle())
    return reservation.decision
  }

  return async (request, exchange) => {
    const id = await identify(request, exchange)
    const chosen = typeof limits === 'function' ? await limits(request) : limits
    const exempt = Array.isArray(chosen) && chosen.length === 0
    let decision: Decision | undefined
    if (id !== undefined || exempt) {
      decision = await (reserving ? reserve(request, exchange, id ?? UNKNOWN, chosen) : limiter.check(id ?? UNKNOWN, chosen))
    }
    if (decision) (request as Marked)[DECISION] = decision
    if (!decision?.allowed) cancelReservations(request)
    return decision
  }
}

/** Gives back the estimates of a request that will not reach its handler. */
export function cancelReservations(request: object): void {
  for (const reservation of (request as Marked)[RESERVATIONS] ?? []) {
    void cancel(reservation)
  }
}

/** To Express and Fastify, an error that is falsy means that the request may go on. */
export function asError(thrown: unknown): Error {
  return (thrown as Error | undefined) || new Error('cellserver: a function of the middleware has failed')
}

/** An empty key would give one limit to all requests that lack what the key is made of. */
function orDefault(key: OptionalKey, defaultKey: string): Key {
  const isEmpty = key === '' || (ArrayBuffer.isView(key) && key.byteLength === 0)
  return isEmpty ? defaultKey : key ?? defaultKey
}

function warnOfSharedKey(limiter: Limiter, proxied: boolean, peer: string | undefined): void {
  const option = addressKey(peer) === UNKNOWN ? 'set trustUnixSocket' : `add ${peer} to trustedProxies`
  limiter.log.once(proxied ? 'proxy' : 'address', proxied
    ? `X-Forwarded-For is ignored. If your proxy or platform appends to it, ${option}, or all clients share one limit`
    : 'requests have no address here, so all clients share one limit. Have your proxy send X-Forwarded-For '
      + 'and set trustUnixSocket, or set key')
}
