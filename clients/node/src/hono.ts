import type { Context, Env, MiddlewareHandler, Next } from 'hono' with { 'resolution-mode': 'import' }
import type { Decision } from './decision.js'
import { type Exchange, isUpgrade, settleWithBody } from './ending.js'
import { exchangeOf, watchWebSocket } from './hono-runtime.js'
import type { Limiter } from './limiter.js'
import {
  decider, PEER_GONE, type RateLimitOptions, type RequestLimits, reservationOf, type ReserveMiddlewareOptions,
} from './middleware.js'
import { responseHeaders, refusal } from './response.js'

export interface HonoOptions<E extends Env = Env> extends RateLimitOptions<Context<E>> {
  /**
   * Returns the response for a refused request, or undefined for the usual one. The status and the
   * quota headers are set already. What it throws goes to the error handler.
   */
  onRefusal?: (c: Context<E>, decision: Decision) => Response | void | Promise<Response | void>
}

export interface HonoReserveOptions<E extends Env = Env> extends HonoOptions<E>, ReserveMiddlewareOptions<Context<E>> {}

type Fields = Record<string, string>

/** Names the property of a context that has the fields of all its decisions so far. */
const FIELDS = Symbol('cellserver.fields')

/**
 * Returns middleware that sets the quota headers, and answers 429 or 503 to a refused request.
 * Clients' addresses are known on Node, Bun and Deno. E types the variables that the functions
 * among the arguments read. It cannot be inferred from the application, so without it any will do.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export function rateLimit<E extends Env = any>(
  limiter: Limiter, limits: RequestLimits<Context<E>>, options: HonoOptions<E> = {},
): MiddlewareHandler<E> {
  return middleware(limiter, limits, options, false)
}

/**
 * Returns middleware like that of rateLimit, which reserves an estimate. The handler reports the
 * cost to reservationOf(c). It is settled when the response or WebSocket ends, however it ends.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export function reserve<E extends Env = any>(
  limiter: Limiter, limits: RequestLimits<Context<E>>, options: HonoReserveOptions<E> = {},
): MiddlewareHandler<E> {
  return middleware(limiter, limits, options, true)
}

/** Runs the handler. Without Node's response or socket, only its result can tell when the reservation ends. */
async function runAndSettle(c: Context, exchange: Exchange, next: Next): Promise<void> {
  if (exchange.outgoing || isUpgrade(exchange)) return next()
  const reservation = reservationOf(c)
  let body: ReadableStream<Uint8Array> | null = null
  try {
    await next()
    if (c.finalized && c.req.method !== 'HEAD') body = c.res.body
  } finally {
    const hasWebSocket = c.finalized && watchWebSocket(c, exchange, () => void reservation.settle())
    if (hasWebSocket) body = null
    else if (!body) await reservation.settle()
  }
  if (body) c.res = new Response(settleWithBody(body, reservation), c.res)
}

function middleware<E extends Env>(
  limiter: Limiter, limits: RequestLimits<Context<E>>, options: HonoReserveOptions<E>, reserving: boolean,
): MiddlewareHandler<E> {
  const decide = decider(limiter, limits, options, reserving, (c, name) => c.req.header(name))
  const { onRefusal } = options

  return async (c, next) => {
    const exchange = exchangeOf(c, reserving)
    const decision = await decide(c, exchange)
    if (!decision) return c.body(null, PEER_GONE)

    // Reading c.res would create it, and its headers would then replace those of the handler.
    // Each look-up in Headers validates its name, so they are read once.
    const prepared = new Map(c.newResponse(null).headers)
    const preparedAs = (name: string) => (prepared.size > 0 ? prepared.get(name.toLowerCase()) : undefined)
    const fields = ((c as { [FIELDS]?: Fields })[FIELDS] ??= {})
    const added = responseHeaders(decision, name => preparedAs(name) ?? fields[name])
    for (const name of Object.keys(added)) {
      fields[name] = added[name] as string
      if (preparedAs(name) !== undefined) c.header(name, added[name])
    }
    const outgoing = exchange.outgoing?.headersSent === false ? exchange.outgoing : undefined

    if (decision.allowed && outgoing) {
      // This leaves the Response alone. A copy of it would get another Content-Type or lose its length.
      for (const name of Object.keys(fields)) outgoing.setHeader(name, fields[name] as string)
      return next()
    }
    if (decision.allowed) {
      await (reserving ? runAndSettle(c, exchange, next) : next())
    } else {
      const { status, headers, body, stale } = refusal(decision, c.req.header('accept'))
      for (const name of stale) {
        delete fields[name]
        c.header(name, undefined)
        outgoing?.removeHeader(name)
      }
      for (const [name, value] of Object.entries(fields)) c.header(name, value)
      c.status(status)
      try {
        c.res = (await onRefusal?.(c, decision)) ?? c.body(body, status, headers)
      } catch (error) {
        void c.res // so that any response of the error handler gets the fields
        throw error
      }
    }
    addMissing(c, fields)
  }
}

/** c.header sets a field on a copy, so the Response may be immutable, or shared among requests. */
function addMissing(c: Pick<Context, 'finalized' | 'res' | 'header'>, fields: Fields): void {
  if (!c.finalized || c.res.status < 200) return // the answer to an upgrade cannot be copied
  for (const [name, value] of Object.entries(fields)) {
    if (!c.res.headers.has(name)) c.header(name, value)
  }
}
