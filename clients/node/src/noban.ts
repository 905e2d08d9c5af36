import type { Request } from './connection.js'
import { mayLackNoban, type StoreError } from './error.js'
import type { Waiting } from './kind.js'
import type { Store } from './store.js'

/**
 * Sends a check or reservation that names a policy. A waiting call tries until it passes, so its
 * refusals must start no ban. A server that does not know NOBAN gets the command again without it.
 */
export function sendToPolicy(store: Store, request: Request, waiting: Waiting | undefined): Promise<unknown> {
  if (!waiting) return store.send(request)
  const args = [...request.args, 'NOBAN']
  return store.send({ ...request, args }).catch((error: unknown) => {
    if (mayLackNoban(args, error as StoreError) && !waiting.signal?.aborted) return store.send(request)
    throw error
  })
}
