// What the middleware of all frameworks has in common.
import { addressKey, type AddressOptions, clientKeys, hasLostPeer, looksProxied, UNKNOWN } from './address.js'
import { check, checkFields } from './check.js'
import { type Cost, replaceCosts } from './costs.js'
import type { Decision } from './decision.js'
import { type Exchange, isOver, whenOver } from './ending.js'
import { Mistake } from './error.js'
import { fieldKey, firstValue } from './field.js'
import { type Key, readKey } from './key.js'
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

interface Caller {
  id: Key
  /** Is set if the ID has an address that may not be the client's. forwardedFor is a header that was ignored. */
  shared?: { address: string; peer: string | undefined; forwardedFor: string | undefined }
}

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
  const knowsProxies = options.trustedProxies !== undefined
  const hasNoProxy = options.trustedProxies?.length === 0

  const identify = async (request: Request, exchange: Exchange): Promise<Caller | undefined> => {
    const { incoming, outgoing, signal } = exchange
    const socket = incoming?.socket ?? outgoing?.socket ?? undefined // a request that was read in part has none
    const peer = socket?.remoteAddress ?? exchange.peer
    const isGone = !peer && (socket ? hasLostPeer(socket) : incoming?.socket === null || signal?.aborted)
    if (isGone) return undefined
    const read = (name: string) => fieldText(headerOf(request, name))
    const forwardedFor = hasNoProxy && !options.trustUnixSocket ? undefined : read('x-forwarded-for')
    let ignored = false
    const address = addressOf(peer, forwardedFor, () => { ignored = !hasNoProxy })
    const defaultKey = header ? fieldKey(header, firstValue(header, read(header), incoming?.rawHeaders), address) : address
    const id = key ? orDefault(await key(request, defaultKey), defaultKey) : defaultKey
    const mayBeShared = (ignored || address === UNKNOWN) && readKey(id).includes(address)
    return mayBeShared ? { id, shared: { address, peer, forwardedFor: ignored ? forwardedFor : undefined } } : { id }
  }

  /** Returns the mistake of a request whose key may be that of all clients, or else warns of that. */
  const examine = ({ id, shared }: Caller, chosen: Limits): Mistake | undefined => {
    if (!shared || !readLimits(chosen, readKey(id)).some(item => item.id.includes(shared.address))) return undefined
    const { peer, forwardedFor } = shared
    if (!knowsProxies && forwardedFor && looksProxied(peer, forwardedFor)) return unlistedProxy(peer)
    warnOfSharedKey(limiter, forwardedFor !== undefined, peer)
    return undefined
  }

  const reserve = async (request: Request, exchange: Exchange, id: Key, chosen: Limits, mistake: Mistake | undefined) => {
    const estimate = typeof cost === 'function' ? await cost(request) : cost
    const reservation = await (mistake
      ? limiter.decideMistaken(readKey(id), chosen, mistake, true, estimate)
      : limiter.reserve(id, chosen, { cost: estimate }))
    const marked: Marked = request
    marked[RESERVATIONS] = [...(marked[RESERVATIONS] ?? []), reservation]
    if (isOver(exchange)) return undefined
    if (reservation.decision.allowed) whenOver(exchange, () => void reservation.settle())
    return reservation.decision
  }

  return async (request, exchange) => {
    const caller = await identify(request, exchange)
    const chosen = typeof limits === 'function' ? await limits(request) : limits
    const exempt = Array.isArray(chosen) && chosen.length === 0
    let decision: Decision | undefined
    if (caller || exempt) {
      const id = caller?.id ?? UNKNOWN
      const mistake = caller && examine(caller, chosen)
      if (reserving) decision = await reserve(request, exchange, id, chosen, mistake)
      else if (mistake) decision = (await limiter.decideMistaken(readKey(id), chosen, mistake, false)).decision
      else decision = await limiter.check(id, chosen)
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

function unlistedProxy(peer: string | undefined): Mistake {
  const [from, setting, example] = addressKey(peer) === UNKNOWN
    ? ['a peer without an address', 'trustUnixSocket', 'trustUnixSocket: true']
    : [peer, 'trustedProxies', `trustedProxies: ['${peer?.replace(/^::ffff:(?=.*\.)/, '')}']`]
  return new Mistake(
    { code: 'MISCONFIGURED', message: `a request from ${from} has X-Forwarded-For, but the middleware knows no proxy` },
    `If that is your proxy, give the middleware an option such as { ${example} }. If you have no proxy, give it { trustedProxies: [] }`,
    'a proxy', `The request came through a proxy that the rate limiter does not know. List it in ${setting}.`,
  )
}

function warnOfSharedKey(limiter: Limiter, proxied: boolean, peer: string | undefined): void {
  const option = addressKey(peer) === UNKNOWN ? 'set trustUnixSocket' : `add ${peer} to trustedProxies`
  limiter.log.once(proxied ? 'proxy' : 'address', proxied
    ? `X-Forwarded-For is ignored. If your proxy or platform appends to it, ${option}, or all clients share one limit`
    : 'requests have no address here, so all clients share one limit. Have your proxy send X-Forwarded-For '
      + 'and set trustUnixSocket, or set key')
}
