// The key of a caller that a header identifies, as httplimit.Header makes it.
import { createHash } from 'node:crypto'

const SCHEMES = ['Bearer', 'Basic', 'Token', 'ApiKey', 'Api-Key', 'Digest', 'DPoP', 'Negotiate', 'NTLM', 'OAuth']

/**
 * name is in lower case, and value has a character for each byte, as Node reads headers. The value
 * is hashed because it is often a credential. No value can produce the key of a request without one.
 */
export function fieldKey(name: string, value: string | undefined, fallback: string): string {
  let usual = /[^ \t](?:.*[^ \t])?/s.exec(value ?? '')?.[0] ?? '' // trim() would take other bytes too
  if (name === 'host') usual = hostName(usual)
  if (name === 'authorization' || name === 'proxy-authorization') usual = credentials(usual)
  if (!usual) return `${name}@${fallback}`
  // The application may have set any text, of which latin1 would keep only the low bytes.
  const encoding = /[\u0100-\uffff]/.test(usual) ? 'utf8' : 'latin1'
  return `${name}=${createHash('sha256').update(usual, encoding).digest('hex').slice(0, 32)}`
}

/**
 * Returns the value that the application sees, which authentication may have replaced or removed.
 * If that is the lines of a repeated header joined, only the first counts, or each line added would
 * give a new key. Without rawHeaders, any comma may have been put between two lines.
 */
export function firstValue(name: string, seen: string | undefined, rawHeaders: string[] | undefined): string | undefined {
  if (seen === undefined) return undefined
  if (!rawHeaders) return seen.split(/,(?: |$)/, 1)[0]
  const lines = rawHeaders.filter((_, i) => i % 2 === 1 && rawHeaders[i - 1]?.toLowerCase() === name)
  const joined = lines.join(name === 'cookie' ? '; ' : ', ')
  // Some servers drop the space before a last line that is empty.
  return joined === seen || joined === `${seen} ` ? lines[0] : seen
}

/** Gives all spellings of one credential the same text. */
function credentials(value: string): string {
  const [, typed, rest = ''] = /^([^ \t]+)[ \t]+(.*)$/s.exec(value) ?? []
  if (typed === undefined) return value
  const scheme = SCHEMES.find(usual => usual.toLowerCase() === typed.toLowerCase()) ?? typed
  const digits = scheme === 'Basic' ? /^([A-Za-z\d+/]*)=*$/.exec(rest)?.[1] : undefined
  if (digits === undefined || digits.length % 4 === 1) return `${scheme} ${rest}`
  return `${scheme} ${Buffer.from(digits, 'base64').toString('base64')}` // decoders ignore the padding
}

/** Leaves out the port, since a client can write any, and a final dot. */
function hostName(value: string): string {
  const [, bracketed, plain] = /^\[([^\],]*)|^([^:,]*)/.exec(value) ?? []
  return /[^. \t](?:.*[^. \t])?/s.exec(bracketed ?? plain ?? '')?.[0].toLowerCase() ?? ''
}
