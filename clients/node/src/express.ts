import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { NextFunction, Request, RequestHandler, Response } from 'express'
import type { Decision } from './decision.js'
import type { Limiter } from './limiter.js'
import {
  asError, cancelReservations, decider, PEER_GONE, type RateLimitOptions, type RequestLimits, type ReserveMiddlewareOptions,
} from './middleware.js'
import { responseHeaders, refusal } from './response.js'

export interface ExpressOptions<Req = Request> extends RateLimitOptions<Req> {
  /**
   * Answers a refused request as a route's handler would. The status and the quota headers are set
   * already. What it throws goes to the error handler.
   */
  onRefusal?: (req: Req, res: Response, decision: Decision) => unknown
}

export interface ExpressReserveOptions<Req = Request> extends ExpressOptions<Req>, ReserveMiddlewareOptions<Req> {}

/**
 * It names neither Request nor Response, from which a route would infer the types of its parameters,
 * body and query. As the type of a method, it still accepts a RequestHandler.
 */
export type Middleware = { handle(req: IncomingMessage, res: ServerResponse, next: NextFunction): unknown }['handle']

/**
 * Returns middleware that sets the quota headers, and answers 429 or 503 to a refused request. Req
 * is the type of the request that the functions among the arguments take.
 */
export function rateLimit<Req extends IncomingMessage = Request>(
  limiter: Limiter, limits: RequestLimits<Req>, options?: ExpressOptions<Req>,
): Middleware
// Parameters<typeof rateLimit> and ReturnType<typeof rateLimit> are taken from the last signature.
export function rateLimit(limiter: Limiter, limits: RequestLimits<Request>, options?: ExpressOptions): RequestHandler
export function rateLimit(limiter: Limiter, limits: RequestLimits<Request>, options: ExpressOptions = {}): RequestHandler {
  return middleware(limiter, limits, options, false)
}

/**
 * Returns middleware like that of rateLimit, which reserves an estimate. The handler reports the
 * cost to reservationOf(req). It is settled when the response ends, however it ends.
 */
export function reserve<Req extends IncomingMessage = Request>(
  limiter: Limiter, limits: RequestLimits<Req>, options?: ExpressReserveOptions<Req>,
): Middleware
export function reserve(limiter: Limiter, limits: RequestLimits<Request>, options?: ExpressReserveOptions): RequestHandler
export function reserve(limiter: Limiter, limits: RequestLimits<Request>, options: ExpressReserveOptions = {}): RequestHandler {
  return middleware(limiter, limits, options, true)
}

function middleware(limiter: Limiter, limits: RequestLimits<Request>, options: ExpressReserveOptions, reserving: boolean): RequestHandler {
  const decide = decider(limiter, limits, options, reserving, (req, name) => req.headers[name])
  const { onRefusal } = options

  /**
   * Answers the request, unless it may go on. It uses only Node's own methods, since NestJS on Fastify
   * passes a response that has no others.
   */
  const admit = async (req: Request, res: Response): Promise<boolean> => {
    const started = res.headersSent
    const decision = await decide(req, { incoming: req, outgoing: res })
    if (started) {
      if (!decision?.allowed && !res.writableEnded) res.destroy() // it is too late for a status
      return decision?.allowed ?? false
    }
    if (res.headersSent) return false // other middleware has answered meanwhile, as for a timeout
    if (!decision) {
      answer(res, PEER_GONE)
      return false
    }
    for (const [name, value] of Object.entries(responseHeaders(decision, name => res.getHeader(name)))) res.setHeader(name, value)
    if (decision.allowed) return true
    const { status, headers, body, stale } = refusal(decision, req.headers.accept)
    for (const name of stale) res.removeHeader(name)
    res.statusCode = status
    if (onRefusal) await onRefusal(req, res, decision)
    else answer(res, status, { ...headers, 'Content-Length': body.length }, body)
    return false
  }

  return (req, res, next) => {
    // Express 4 ignores a returned promise, so errors go to next.
    admit(req, res).then(admitted => {
      if (admitted) next()
      else cancelReservations(req)
    }).catch((error: unknown) => { next(asError(error)) })
  }
}

/** Under express-ws, writeHead closes the WebSocket and returns nothing. */
function answer(res: ServerResponse, status: number, headers?: OutgoingHttpHeaders, body?: string): void {
  res.writeHead(status, headers)
  res.end(body)
}
