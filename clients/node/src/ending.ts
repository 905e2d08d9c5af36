// Tells when a response has ended: it is sent, it has failed, its WebSocket has closed, or its peer has hung up.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Reservation } from './reservation.js'

/** Node's request and response. A framework on another runtime has neither. */
export interface Exchange {
  /** Aborts when the peer hangs up, in a framework that has one. */
  signal?: AbortSignal
  /** The peer's address, if the runtime tells it without a socket. */
  peer?: string
  incoming?: Partial<Pick<IncomingMessage, 'rawHeaders' | 'socket'>> & { upgrade?: boolean }
  outgoing?: ServerResponse
}

/** Reports whether Node has handed over the socket without a response. The exchange then lasts as long as the socket. */
export function isUpgrade({ incoming, outgoing }: Exchange): boolean {
  return !outgoing && incoming?.upgrade === true
}

/** One listener on a socket serves all its requests, of which a client can pipeline any number. */
const waiting = new WeakMap<Socket, Set<() => void>>()

export function isOver({ incoming, outgoing, signal }: Exchange): boolean {
  return Boolean(signal?.aborted || outgoing?.writableEnded || outgoing?.destroyed || incoming?.socket?.destroyed)
}

/** Calls then when a response that is not over yet ends. It may do so more than once. */
export function whenOver(exchange: Exchange, then: () => void): void {
  const { incoming, outgoing, signal } = exchange
  signal?.addEventListener('abort', then, { once: true })
  // A pipelined response that waits for its turn is not told when its socket closes.
  const others = incoming?.socket && (outgoing?.socket === null || isUpgrade(exchange)) ? waitersOf(incoming.socket) : undefined
  const end = () => {
    others?.delete(end)
    then()
  }
  others?.add(end)
  outgoing?.once('finish', end).once('close', end)
}

function waitersOf(socket: Socket): Set<() => void> {
  const known = waiting.get(socket)
  if (known) return known
  const waiters = new Set<() => void>()
  waiting.set(socket, waiters)
  socket.once('close', () => { for (const end of waiters) end() })
  return waiters
}

/** Returns a copy of a body that settles before it ends, since a host may freeze the process then. */
export function settleWithBody(body: ReadableStream<Uint8Array>, reservation: Reservation): ReadableStream<Uint8Array> {
  const reader = body.getReader()
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await reader.read().catch(async (error: unknown) => {
        await reservation.settle()
        throw error
      })
      if (done) await reservation.settle()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    async cancel(reason) {
      await Promise.all([reader.cancel(reason), reservation.settle()])
    },
  }, { highWaterMark: 2 }) // so that a body of one part ends even if nobody reads it
}
