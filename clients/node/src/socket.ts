import net from 'node:net'
import tls from 'node:tls'
import { ReplyError } from './error.js'
import { type Login, logIn } from './login.js'
import { type Command, encode, Parser } from './resp.js'
import { splitAddress } from './url.js'

const KEEP_ALIVE_MS = 30_000
const READ_BYTES = 16 << 10

export interface LinkSettings extends Login {
  tls: tls.ConnectionOptions | undefined
}

/** Gets the reply to a command. The error is a ReplyError, or else says that the link has ended without a reply. */
export type Receive = (error: Error | undefined, reply?: unknown) => void

interface Receiver {
  receive: Receive
  next: Receiver | undefined
}

/**
 * Connects and logs in. It calls ready at most once, and failed for every fault and at the socket's
 * end. The socket does not keep the process alive.
 */
export function openLink(address: string, settings: LinkSettings, ready: () => void, failed: (cause: unknown) => void): Link {
  const link = new Link(address, settings.tls, failed)
  const ask = (command: string, ...args: string[]) => new Promise((resolve, reject) => {
    link.add({ command, args }, (error, reply) => { if (error) reject(error); else resolve(reply) })
    link.flush()
  })
  // The password is not written before the certificate is verified.
  link.socket.once(settings.tls ? 'secureConnect' : 'connect', () => {
    link.socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS)
    logIn(ask, settings).then(ready, failed)
  })
  return link
}

/**
 * One socket, which never reconnects or sends a command again. Each command's receiver is called exactly
 * once, in the order of the commands, whether or not its caller still waits. So no reply can reach another.
 */
export class Link {
  readonly socket: net.Socket
  /** Whether the server has sent the closing notice: no command that is still unanswered has run, or will. */
  closing = false
  readonly #failed: (cause: unknown) => void
  readonly #parser = new Parser(reply => { this.#onReply(reply) }, message => { this.#onPush(message) })
  #input: Buffer | undefined
  /** The commands that flush will write, in latin1. */
  #output = ''
  // Those of the unanswered commands. Array.shift would copy a long queue for each reply.
  #first: Receiver | undefined
  #last: Receiver | undefined

  constructor(address: string, secure: tls.ConnectionOptions | undefined, failed: (cause: unknown) => void) {
    this.#failed = failed
    const place = address.startsWith('/') ? { path: address } : splitAddress(address)
    // onread spares each reply a new buffer, and the way through a Readable.
    const onread = { buffer: this.#readBuffer, callback: this.#onRead }
    const options = { ...place, ...secure, onread }
    this.socket = secure ? tls.connect(options) : net.connect(options as net.NetConnectOpts)
    readAfterFailedWrite(this.socket)
    this.socket.unref()
    this.socket.on('error', failed)
    this.socket.on('close', () => {
      failed(new Error('the connection was lost'))
      this.#failUnanswered()
    })
  }

  /** Whether every command has been answered. */
  get isIdle(): boolean {
    return !this.#first
  }

  /** Whether the other end has closed or reset it, as opposed to this process. */
  get closedByPeer(): boolean {
    return this.closing || this.socket.readableEnded || isReset(this.socket.errored)
  }

  /** Adds a command to the next write. */
  add(command: Command, receive: Receive): void {
    this.#output += encode(command)
    const receiver = { receive, next: undefined }
    if (this.#last) this.#last.next = receiver
    else this.#first = receiver
    this.#last = receiver
  }

  flush(): void {
    const output = this.#output
    this.#output = ''
    if (output) this.socket.write(output, 'latin1')
  }

  /** Cloudflare's runtime detaches the buffer of each read, which leaves it empty. */
  readonly #readBuffer = (): Buffer => {
    if (!this.#input?.length) this.#input = Buffer.allocUnsafeSlow(READ_BYTES)
    return this.#input
  }

  readonly #onRead = (length: number, chunk: Uint8Array): boolean => {
    try {
      if (!this.socket.destroyed) this.#parser.feed(chunk as Buffer, length)
    } catch (error) {
      this.socket.destroy() // nothing after this can be matched to a command
      this.#failed(error)
    }
    return true
  }

  #onReply(reply: unknown): void {
    const receive = this.#shift()
    // A server that turns a client away may say why before it is asked.
    if (!receive) throw reply instanceof ReplyError ? reply : new Error('a reply has come without a command')
    if (reply instanceof ReplyError) receive(reply)
    else receive(undefined, reply)
  }

  /** The closing notice ends the link as a fault does, so that nothing after it is parsed. */
  #onPush(message: unknown[]): void {
    if (message.length !== 1 || message[0] !== 'closing') return
    this.closing = true
    throw new Error('the server has closed the connection')
  }

  #failUnanswered(): void {
    for (let receive = this.#shift(); receive; receive = this.#shift()) receive(new Error('Connection is closed.'))
  }

  #shift(): Receive | undefined {
    const first = this.#first
    this.#first = first?.next
    if (!this.#first) this.#last = undefined
    return first?.receive
  }
}

function isReset(error: NodeJS.ErrnoException | null | undefined): boolean {
  return error?.code === 'ECONNRESET' || error?.code === 'EPIPE'
}

/**
 * Node destroys a socket whose write fails, with the replies and the closing notice that it has not
 * read yet. After a reset, reading ends the socket too, but only when it has delivered those.
 */
function readAfterFailedWrite(socket: net.Socket): void {
  type Done = (error?: Error | null) => void
  const ignoreReset = (done: Done): Done => error => { done(isReset(error) ? null : error) }
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk, encoding, done) => { write(chunk, encoding, ignoreReset(done)) }
  if (writev) socket._writev = (chunks, done) => { writev(chunks, ignoreReset(done)) }
}
