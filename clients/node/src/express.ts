import type { Request, RequestHandler } from 'express'
import type { Limiter } from './limiter.js'
import { decider, type RateLimitOptions, type RequestLimits } from './middleware.js'
import { responseHeaders, refusal } from './response.js'

/** Returns middleware that sets the quota headers, and answers 429 or 503 to a refused request. */
export function rateLimit(
  limiter: Limiter, limits: RequestLimits<Request>, options: RateLimitOptions<Request> = {},
): RequestHandler {
  const decide = decider(limiter, limits, options)
  return (req, res, next) => {
    // Express 4 ignores a returned promise, so errors go to next.
    decide(req, req).then(decision => {
      if (res.headersSent) return // other middleware has answered meanwhile, as for a timeout
      res.set(responseHeaders(decision, name => res.get(name)))
      if (decision.allowed) {
        next()
      } else {
        const { status, headers, body } = refusal(decision, req.headers.accept)
        res.writeHead(status, { ...headers, 'Content-Length': body.length }).end(body)
      }
    }).catch((error: unknown) => { next(error ?? new Error('cellserver: no decision')) })
  }
}
