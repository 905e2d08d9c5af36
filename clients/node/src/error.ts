/** Says why the store did not decide a call. It holds no password. */
export class StoreError extends Error {
  override readonly name = 'StoreError'

  /**
   * @param code The first word of an error reply, such as NOPERM, or OOM also for ERR OOM; a system's
   * code, such as ECONNREFUSED; or TIMEOUT, DISCONNECTED, CLOSED or MISCONFIGURED. A dropped charge can
   * also have EXPIRED or FULL.
   */
  constructor(readonly code: string, message: string) {
    super(message)
  }
}

/** A mistake in the setup, which no wait can fix. Limits then fail closed, unless they fail open. */
export class Mistake extends StoreError {
  /**
   * @param subject Tells it from other mistakes in the log.
   * @param detail Is for the visitor, so it has nothing of the cause.
   */
  constructor(
    { code, message }: Pick<StoreError, 'code' | 'message'>, remedy: string, readonly subject: string,
    readonly detail = "The rate limiter is not set up correctly. The application's log names the cause.",
  ) {
    super(code, remedy ? `${message.replace(/[.\s]+$/, '')}. ${remedy}` : message)
  }
}

/** Says that the peer does not speak the Redis protocol. */
export class InvalidReply extends Error {}

/** An error reply as the server has sent it. */
export class ReplyError extends Error {
  override readonly name = 'ReplyError'
  /** In a handshake, the command that it answers. */
  command: string | undefined
}

/** Returns the code and text of a ReplyError, or of a socket's error. */
export function storeError(address: string, cause: unknown): StoreError {
  const { name, code, message } = cause as NodeJS.ErrnoException
  const text = message.replace(/, with args beginning.*/s, '') // they include the identity
  const kind = name === 'ReplyError' ? text.split(' ', 1)[0] : code
  return new StoreError(kind ?? 'DISCONNECTED', `${address}: ${text || (code ?? name)}`)
}

/** The codes of replies that concern the command itself, and not the state of the server. */
const REJECTIONS = ['ERR', 'Cell', 'WRONGTYPE', 'CROSSSLOT', 'NOPERM']

/** Follows the name of a policy with places. */
export const NEEDS_RESERVE = 'limits requests in flight, so it needs reserve, which waits for a place if it has waitMs'

/** What a server has answered to a call. */
export class ErrorReply extends StoreError {}

/** An error reply that the same command would get again. */
export class Rejection extends ErrorReply {}

/** Says that the server is full. It still runs the commands that need no new memory. Its code is OOM. */
export class NoRoom extends ErrorReply {}

/** Says that a command's connection has ended without its reply. It is a Rejection, since nothing can make up for that. */
export class ReplyLost extends Rejection {}

/** Says that a connection has ended before a command has run, so that it can be sent again. */
export class NotRun extends StoreError {}

/** The error of a command that was written, so that it may yet take effect. */
export class Unanswered extends StoreError {
  readonly #address: string
  readonly #reply: Promise<unknown>

  constructor({ code, message }: StoreError, address: string, reply: Promise<unknown>) {
    super(code, message)
    this.#address = address
    this.#reply = reply
  }

  /** Waits for the reply beyond the deadline. Unless it rejects with a ReplyLost, the command's fate is known. */
  late(): Promise<unknown> {
    return this.#reply.catch((cause: unknown) => {
      if (isReply(cause)) throw replyError(this.#address, cause)
      throw cause instanceof NotRun ? cause : new ReplyLost('DISCONNECTED', 'a reply was lost, so the store may or may not have them')
    })
  }

  /** Returns the error for a failed repetition, after which the first write may still have counted. */
  withCause(cause: StoreError): Unanswered {
    return new Unanswered(cause, this.#address, this.#reply)
  }
}

/** Says that the peer has closed or reset the connection before the reply, and before the deadline. */
export class Interrupted extends Unanswered {}

/** Says that a command was not sent, since a server that was not known to be down took no connection. */
export class Unreachable extends StoreError {}

export function isReply(cause: unknown): boolean {
  return (cause as Error).name === 'ReplyError'
}

/** Returns the error for an error reply to a call, as opposed to one in a handshake. */
export function replyError(address: string, cause: unknown): StoreError {
  const error = storeError(address, cause)
  if (/^(?:ERR )?OOM /.test((cause as Error).message)) return new NoRoom('OOM', error.message)
  error.message = reworded(error.message)
  return new (REJECTIONS.includes(error.code) ? Rejection : ErrorReply)(error.code, error.message)
}

/** Replaces the server's own advice, which names commands that the application does not send. */
export function reworded(reply: string): string {
  return reply.replace(/ limits requests in flight: .*/, ` ${NEEDS_RESERVE}`)
}

/** Reports whether the server lacks a command, or its ACL user may not run it. */
export function lacksCommand(error: StoreError): boolean {
  return error instanceof Rejection && /: (?:ERR unknown command|NOPERM .* permissions to run)/.test(error.message)
}

/** Reports whether the server has objected to the words of a command, and not to the command or to a policy. */
export function rejectsArguments(error: StoreError): boolean {
  if (!(error instanceof Rejection) || lacksCommand(error) || rejectedPolicy(error)) return false
  return error.code === 'ERR' || error.code === 'CROSSSLOT'
}

/** Reports whether a check or a charge has named a policy that limits requests in flight. */
export function needsReserve(error: StoreError): boolean {
  return error instanceof Rejection && error.message.includes(' limits requests in flight')
}

/** Returns such an error, for a command that the server has not rejected itself. */
export function needsReserveError(policy: string): StoreError {
  return new Rejection('ERR', `the policy '${policy}' ${NEEDS_RESERVE}`)
}

/** Returns the name of a policy that the server lacks, or takes only in a reservation. */
export function rejectedPolicy(error: StoreError): string | undefined {
  return error instanceof Rejection ? /(?:ERR unknown|the) policy '(.*?)'/.exec(error.message)?.[1] : undefined
}

export function closedError(): StoreError {
  return new StoreError('CLOSED', 'the Limiter is closed')
}
