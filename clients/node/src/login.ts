// Logs in, and tells a connection that is set up wrongly from an outage.
import { InvalidReply, isReply, Mistake, type ReplyError, type StoreError } from './error.js'
import type { Ask } from './topology.js'
import type { Credentials } from './url.js'

/** A connection of this name gets the closing notice. */
const CLIENT_NAME = 'cellserver-limiter'

/** These reject a login, also as the reply to a connection's first command. */
export const LOGIN_ERROR = /^(?:WRONGPASS|NOAUTH|DENIED)\b/
const CHECK_URL = "Check the URL's scheme, user, password and database"
/** A server without room for a client sends this, whatever the command. */
const NO_ROOM = /^ERR max number of clients/
/** A server or proxy that speaks only RESP2 answers HELLO so. */
const LACKS_HELLO = /NOPROTO|unknown command.*hello/is
/** Such a server answers AUTH so if it has no password or no users. Its reply to the first command then tells. */
const IGNORES_AUTH = /no password is set|without any password configured|wrong number of arguments for 'auth'/

/** OpenSSL's and BoringSSL's words for an answer that is not TLS. */
const NOT_TLS = /wrong.version.number|packet.length.too.long|unknown.protocol|record.layer.failure|corrupt message/i
/** The peer has ended the handshake with an alert. */
const TLS_ALERT = /(?:ssl|tls)\S*.alert.(?!internal)|fatal alert/i
/** The codes for a certificate that cannot be verified. */
const UNVERIFIED = /CERT|^UNABLE_TO_|^INVALID_(?:CA|PURPOSE)$|^PATH_LENGTH_EXCEEDED$|^HOSTNAME_MISMATCH$/

export interface Login extends Credentials {
  db: number
}

/** Makes the handshake of a new connection. It rejects with the error that has ended it. */
export async function logIn(ask: Ask, { username, password = username && '', db }: Login): Promise<void> {
  const step: Ask = (command, ...args) => ask(command, ...args).catch((cause: unknown) => {
    if (isReply(cause)) (cause as ReplyError).command = command
    throw cause
  })
  const unless = (harmless: RegExp, cause: unknown) => {
    if (!isReply(cause) || !harmless.test((cause as Error).message)) throw cause
  }
  const hello = password === undefined ? ['3'] : ['3', 'AUTH', username ?? 'default', password]
  try {
    // Unlike CLIENT SETNAME, this needs no permission. A proxy that rejects the name gets a plain HELLO.
    await step('hello', ...hello, 'SETNAME', CLIENT_NAME).catch((cause: unknown) => {
      if (mayRejectName(cause)) return step('hello', ...hello)
      throw cause
    })
  } catch (cause) {
    unless(LACKS_HELLO, cause)
    if (password !== undefined) {
      await step('auth', ...(username ? [username] : []), password).catch((cause: unknown) => { unless(IGNORES_AUTH, cause) })
    }
  }
  if (db !== 0) await step('select', `${db}`)
}

/** Reports whether an error in a handshake is about the URL's user, password or database. */
export function rejectsLogin(cause: unknown): boolean {
  const { message, command } = cause as ReplyError
  if (!isReply(cause) || NO_ROOM.test(message)) return false
  if (LOGIN_ERROR.test(message)) return true
  if (command !== 'hello') return /^(?:ERR|NOPERM) /.test(message) // it is AUTH or SELECT
  // The error for an unknown command or option may quote the word AUTH.
  return /^ERR (?!unknown|syntax).*(?:AUTH|password)/i.test(message)
}

/**
 * Returns the remedy if a connection has failed on what its peer has sent. A timeout, a reset and a
 * close have none, since a server that restarts causes them too.
 */
export function remedyForLink(cause: unknown): string | undefined {
  if (isReply(cause)) return rejectsLogin(cause) ? CHECK_URL : undefined
  if (cause instanceof InvalidReply) return 'The URL must lead to cellserver, and begin with rediss:// if its port has TLS'
  const { code = '', message } = cause as NodeJS.ErrnoException
  if (NOT_TLS.test(`${code} ${message}`)) return 'This port has no TLS, so use redis://'
  if (TLS_ALERT.test(`${code} ${message}`)) return 'Check the option tls, since the server may want a client certificate'
  return UNVERIFIED.test(code) ? "The certificate must name the URL's host, and a private CA must be in the option tls" : undefined
}

/** Reports whether HELLO could succeed without SETNAME. */
function mayRejectName(cause: unknown): boolean {
  const { message } = cause as Error
  return isReply(cause) && /^(?:ERR|NOPERM) /.test(message) && !NO_ROOM.test(message) && !rejectsLogin(cause)
}

/** A login that has never worked is a mistake in the setup. One that has worked once can only have outages. */
export class LoginState {
  /** Set from a rejection until a login to a data node works, even if the store is down in between. */
  rejection: Mistake | undefined
  #hasWorked = false

  worked(): void {
    this.#hasWorked = true
    this.rejection = undefined
  }

  rejected(error: StoreError, remedy = CHECK_URL): void {
    if (!this.#hasWorked) this.rejection = new Mistake(error, remedy, 'the connection')
  }
}
