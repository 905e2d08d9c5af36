import type { Context, Env, MiddlewareHandler } from 'hono' with { 'resolution-mode': 'import' }
import type { Limiter } from './limiter.js'
import { decider, type Message, type RateLimitOptions, type RequestLimits } from './middleware.js'
import { responseHeaders, refusal } from './response.js'

/**
 * Returns middleware that sets the quota headers, and answers 429 or 503 to a refused request.
 * Clients' addresses are known under @hono/node-server.
 */
export function rateLimit<E extends Env = Env>(
  limiter: Limiter, limits: RequestLimits<Context<E>>, options: RateLimitOptions<Context<E>> = {},
): MiddlewareHandler<E> {
  const decide = decider(limiter, limits, options)
  return async (c, next) => {
    const incoming = (c.env as { incoming?: Message } | undefined)?.incoming
    const decision = await decide(c, incoming ?? { headers: c.req.header() })
    // Once c.res exists, Hono copies its headers to any response that a handler returns.
    const fields = c.res.headers
    for (const [name, value] of Object.entries(responseHeaders(decision, name => fields.get(name) ?? undefined))) {
      fields.set(name, value)
    }
    if (decision.allowed) return next()
    const { status, headers, body } = refusal(decision, c.req.header('accept'))
    return c.body(body, status, headers)
  }
}
