// Stored keys, as the Go library's limiter/key.go makes them. Programs in several languages and of
// several versions share them, so the format must not change.
import { createHash } from 'node:crypto'
import type { Rule } from './rule.js'

/** The longest encoded identity or name that is stored as text. */
const MAX_PLAIN_BYTES = 96
/** The longest identity that is sent to a policy as it is. */
const MAX_IDENTITY_BYTES = 1024

// The braces delimit an identity, so it may keep its colons.
const SPECIAL_IN_ID = /[^!-~]+|[%{}]/g
const SPECIAL_IN_NAME = /[^!-~]+|[%{}:]/g

export function storedKey(prefix: string, id: string, name: string, rule: Rule): string {
  return `${keyOf(prefix, id, name)}:${rule.keySuffix}`
}

/** Returns a short key that no other identity and name have. */
export function keyOf(prefix: string, id: string, name: string): string {
  return `${prefix}{${encode(id, SPECIAL_IN_ID)}}:${encode(name, SPECIAL_IN_NAME)}`
}

export function policyIdentity(id: string): string {
  return Buffer.byteLength(id) > MAX_IDENTITY_BYTES ? hashed(id) : id
}

export function percentEncode(text: string, special: RegExp): string {
  if (text.search(special) < 0) return text // the usual case, and much quicker
  return text.replace(special, run => Buffer.from(run).toString('hex').toUpperCase().replace(/../g, '%$&'))
}

function encode(text: string, special: RegExp): string {
  if (text === '') return '%e' // "{}" would be no hash tag
  const encoded = text.length > MAX_PLAIN_BYTES ? text : percentEncode(text, special)
  return encoded.length > MAX_PLAIN_BYTES ? hashed(text) : encoded
}

function hashed(text: string): string {
  return `%h${createHash('sha256').update(text).digest().toString('base64url', 0, 24)}`
}
