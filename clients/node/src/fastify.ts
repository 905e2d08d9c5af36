import type { FastifyReply, FastifyRequest, RouteGenericInterface } from 'fastify'
import type { Limiter } from './limiter.js'
import { decider, type RateLimitOptions, type RequestLimits } from './middleware.js'
import { responseHeaders, refusal } from './response.js'

/**
 * Returns a hook that sets the quota headers, and answers 429 or 503 to a refused request. Use it as
 * onRequest, or as preHandler if the key is in the body.
 */
export function rateLimit<Route extends RouteGenericInterface = RouteGenericInterface>(
  limiter: Limiter, limits: RequestLimits<FastifyRequest<Route>>,
  options: RateLimitOptions<FastifyRequest<Route>> = {},
): (request: FastifyRequest, reply: FastifyReply, done: (error?: Error) => void) => void {
  const decide = decider(limiter, limits, options)
  // Unlike an async hook, this cannot reach the handler while a refusal is still being sent.
  return (request, reply, done) => {
    decide(request as FastifyRequest<Route>, request.raw).then(decision => {
      if (reply.sent) return
      reply.headers(responseHeaders(decision, name => reply.getHeader(name)?.toString()))
      if (decision.allowed) {
        done()
      } else {
        const { status, headers, body } = refusal(decision, request.headers.accept)
        reply.code(status).headers(headers).send(Buffer.from(body)) // a string would get a charset
      }
    }).catch((error: unknown) => { done((error as Error | undefined) ?? new Error('cellserver: no decision')) })
  }
}
