import type { FastifyReply, FastifyRequest, RouteGenericInterface } from 'fastify'
import type { Decision } from './decision.js'
import type { Limiter } from './limiter.js'
import { memoize } from './memo.js'
import {
  asError, cancelReservations, decider, PEER_GONE, type RateLimitOptions, type RequestLimits, type ReserveMiddlewareOptions,
} from './middleware.js'
import { responseHeaders, refusal } from './response.js'

export interface FastifyOptions<Route extends RouteGenericInterface = RouteGenericInterface>
  extends RateLimitOptions<FastifyRequest<Route>> {
  /**
   * Answers a refused request as a route's handler would. The status and the quota headers are set
   * already. What it throws goes to the error handler.
   */
  onRefusal?: (request: FastifyRequest<Route>, reply: FastifyReply, decision: Decision) => unknown
}

export interface FastifyReserveOptions<Route extends RouteGenericInterface = RouteGenericInterface>
  extends FastifyOptions<Route>, ReserveMiddlewareOptions<FastifyRequest<Route>> {}

export type Hook = (request: FastifyRequest, reply: FastifyReply, done: (error?: Error) => void) => void

/**
 * Returns a hook that sets the quota headers, and answers 429 or 503 to a refused request. Use it as
 * onRequest, or as preHandler if the key is in the body.
 */
export function rateLimit<Route extends RouteGenericInterface = RouteGenericInterface>(
  limiter: Limiter, limits: RequestLimits<FastifyRequest<Route>>, options: FastifyOptions<Route> = {},
): Hook {
  return hook(limiter, limits, options, false)
}

/**
 * Returns a hook like that of rateLimit, which reserves an estimate. The handler reports the cost to
 * reservationOf(request). It is settled when the response ends, however it ends.
 */
export function reserve<Route extends RouteGenericInterface = RouteGenericInterface>(
  limiter: Limiter, limits: RequestLimits<FastifyRequest<Route>>, options: FastifyReserveOptions<Route> = {},
): Hook {
  return hook(limiter, limits, options, true)
}

function hook<Route extends RouteGenericInterface>(
  limiter: Limiter, limits: RequestLimits<FastifyRequest<Route>>, options: FastifyReserveOptions<Route>, reserving: boolean,
): Hook {
  const decide = decider(limiter, limits, options, reserving, (request, name) => (request as FastifyRequest).headers[name])
  const { onRefusal } = options

  /** Answers the request, unless it may go on. */
  const admit = async (request: FastifyRequest<Route>, reply: FastifyReply): Promise<boolean> => {
    const decision = await decide(request, { incoming: request.raw, outgoing: reply.raw })
    if (reply.sent) return false
    if (reply.raw.headersSent) {
      if (!decision?.allowed) reply.hijack().raw.destroy() // it is too late for a status
      return decision?.allowed ?? false
    }
    if (!decision) {
      reply.code(PEER_GONE).send()
      return false
    }
    setHeaders(reply, decision)
    if (decision.allowed) return true
    const { status, headers, body, stale } = refusal(decision, request.headers.accept)
    for (const name of stale) reply.removeHeader(name).raw.removeHeader(name)
    reply.code(status)
    if (onRefusal) {
      const payload = await onRefusal(request, reply, decision) // a reply that is awaited gives undefined
      if (payload !== undefined) reply.send(payload)
    } else {
      reply.headers(headers).send(Buffer.from(body)) // a string would get a charset
    }
    return false
  }

  // Unlike an async hook, this cannot reach the handler while a refusal is still being sent.
  return (request, reply, done) => {
    admit(request as FastifyRequest<Route>, reply).then(admitted => {
      if (admitted) done()
      else cancelReservations(request)
    }).catch((error: unknown) => { done(asError(error)) })
  }
}

/** Fastify spells fields so. */
const lowerCase = memoize(name => name.toLowerCase())

/** The fields go on the raw response, to which a handler may write. Those of the reply would replace them. */
function setHeaders(reply: FastifyReply, decision: Decision): void {
  const headers = responseHeaders(decision, name => reply.getHeader(lowerCase(name)))
  for (const spelled of Object.keys(headers)) {
    const name = lowerCase(spelled), value = headers[spelled] as string
    if (reply.hasHeader(name)) reply.header(name, value)
    reply.raw.setHeader(name, value)
  }
}
