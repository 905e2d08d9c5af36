// Tells a login that is wrong from an outage.
import { isReply, type StoreError } from './error.js'

/** These reject a login, also as the reply to a connection's first command. */
export const LOGIN_ERROR = /^(?:WRONGPASS|NOAUTH|DENIED)\b/
/** A server without room for a client sends this, whatever the command. */
const NO_ROOM = /^ERR max number of clients/

/** Reports whether an error of ioredis in a handshake is about the URL's user, password or database. */
export function rejectsLogin(cause: unknown): boolean {
  const { message, command } = cause as Error & { command?: { name: string } }
  if (!isReply(cause) || NO_ROOM.test(message)) return false
  if (LOGIN_ERROR.test(message)) return true
  if (command?.name !== 'hello') return /^(?:ERR|NOPERM) /.test(message) // it is AUTH or SELECT
  // The error for an unknown command or option may quote the word AUTH.
  return /^ERR (?!unknown|syntax).*(?:AUTH|password)/i.test(message)
}

/** Reports whether HELLO could succeed without SETNAME. */
export function mayRejectName(cause: unknown): boolean {
  const { message } = cause as Error
  return isReply(cause) && /^(?:ERR|NOPERM) /.test(message) && !NO_ROOM.test(message) && !rejectsLogin(cause)
}

/** A login that has never worked is a mistake in the setup. One that has worked once can only have outages. */
export class LoginState {
  /** Set from a rejection until a login to a data node works, even if the store is down in between. */
  rejection: StoreError | undefined
  #hasWorked = false

  worked(): void {
    this.#hasWorked = true
    this.rejection = undefined
  }

  rejected(error: StoreError): void {
    if (!this.#hasWorked) this.rejection = error
  }
}
