// What Node, Bun and Deno each tell Hono about a request's connection.
import type { Context } from 'hono' with { 'resolution-mode': 'import' }
import { type Exchange, isUpgrade } from './ending.js'

/** The second argument of a server's fetch. An application with bindings of its own passes it as server. */
interface Host extends Pick<Exchange, 'incoming' | 'outgoing'> {
  server?: Host
  /** Bun's. It has no answer for a Unix socket, or once the request is over or upgraded. */
  requestIP?(request: Request): { address: string } | null
  /** Deno's. That of a Unix socket has no hostname. */
  remoteAddr?: { hostname?: string }
}

// Elsewhere, a binding of the application could have any name.
const IS_BUN = 'Bun' in globalThis
const IS_DENO = 'Deno' in globalThis

type Hono = Pick<Context, 'env' | 'req' | 'res'>

export function exchangeOf(c: Hono, reserving: boolean): Exchange {
  const env = c.env as Host | undefined
  const { incoming, outgoing } = (env?.server?.incoming ? env.server : env) ?? {}
  const exchange: Exchange = { incoming, outgoing }
  if (outgoing || isUpgrade(exchange)) return exchange
  exchange.peer = peerOf(c)
  // Deno aborts the signal at an upgrade, as if the peer had gone. Bun forgets the address of a peer that has.
  const signalMisleads = IS_DENO && c.req.header('upgrade') !== undefined
  if (reserving ? !signalMisleads : IS_BUN && !exchange.peer) exchange.signal = c.req.raw.signal
  return exchange
}

/**
 * Reports whether the handler has accepted a WebSocket on Bun or Deno. Either onClose is then called when
 * that closes, or the signal of the exchange aborts.
 */
export function watchWebSocket(c: Hono, { peer }: Exchange, onClose: () => void): boolean {
  if (IS_BUN) {
    // Hono 4 answers an upgrade with 200, so only the address that Bun has forgotten tells of it.
    const asksForIt = c.req.method === 'GET' && c.req.header('upgrade') !== undefined
    return asksForIt && (c.res.status === 101 || (peer !== undefined && peerOf(c) === undefined))
  }
  if (!IS_DENO || c.res.status !== 101) return false
  // Deno has no documented way from a request to its WebSocket, but keeps that on the response.
  const values = Object.getOwnPropertySymbols(c.res).map(symbol => Reflect.get(c.res, symbol) as unknown)
  const socket = values.find(value => value instanceof WebSocket)
  socket?.addEventListener('close', onClose)
  return socket !== undefined
}

function peerOf(c: Hono): string | undefined {
  const env = c.env as Host | undefined
  if (IS_BUN) return (env?.requestIP ? env : env?.server)?.requestIP?.(c.req.raw)?.address
  return IS_DENO ? (env?.remoteAddr ?? env?.server?.remoteAddr)?.hostname : undefined
}
