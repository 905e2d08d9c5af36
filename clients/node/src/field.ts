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
  return `${name}=${createHash('sha256').update(usual, 'latin1').digest('hex').slice(0, 32)}`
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
