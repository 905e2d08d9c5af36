/** Says why the store did not decide a call. It holds no password. */
export class StoreError extends Error {
  override readonly name = 'StoreError'

  /**
   * @param code The first word of an error reply, such as NOPERM; a system's code, such as
   * ECONNREFUSED; or TIMEOUT, DISCONNECTED, CLOSED or MISCONFIGURED.
   */
  constructor(readonly code: string, message: string) {
    super(message)
  }
}

/** Keeps only the code and text of an error, since those of ioredis also carry the command. */
export function storeError(address: string, cause: unknown): StoreError {
  const { name, code, message } = cause as NodeJS.ErrnoException
  const text = message.replace(/, with args beginning.*/s, '') // they include the identity
  const kind = name === 'ReplyError' ? text.split(' ', 1)[0] : code
  return new StoreError(kind ?? 'DISCONNECTED', `${address}: ${text || (code ?? name)}`)
}
