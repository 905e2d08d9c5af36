// Stored keys, as the Go library's limiter/key.go makes them. Programs in several languages and of
// several versions share them, so the format must not change.
import { isUtf8 } from 'node:buffer'
import { createHash } from 'node:crypto'
import { check } from './check.js'
import { memoize } from './memo.js'
import type { Rule } from './rule.js'

/** Identifies a caller. A number is its decimal text, and bytes in UTF-8 are their text. */
export type Key = string | number | bigint | Uint8Array

/** Begins the identity for bytes that are not UTF-8, which follow in hex. No well-formed text has it. */
const BYTES_MARK = '\ud800'
/** The longest encoded identity or name that is stored as text. */
const MAX_PLAIN_BYTES = 96
/** The longest identity that is sent to a policy as it is. */
const MAX_IDENTITY_BYTES = 1024

// The braces delimit an identity, so it may keep its colons.
const SPECIAL_IN_ID = /[^!-~]+|[%{}]/g
const SPECIAL_IN_NAME = /[^!-~]+|[%{}:]/g

/** Returns the identity for a key, or throws a TypeError. */
export function readKey(key: unknown): string {
  if (typeof key === 'string') return key
  if (typeof key === 'bigint' || Number.isFinite(key)) return String(key)
  check(ArrayBuffer.isView(key), 'a key is a string, a number, a bigint or a Buffer; of an object, pass its ID as a string')
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.byteLength)
  return isUtf8(bytes) ? bytes.toString() : BYTES_MARK + bytes.toString('hex')
}

export function storedKey(prefix: string, id: string, name: string, rule: Rule): string {
  return keyStart(prefix, id) + keyEnd(name, rule)
}

/** Returns a short key that no other identity and name have. */
export function keyOf(prefix: string, id: string, name: string): string {
  return keyStart(prefix, id) + encodeName(name)
}

/** The part of a stored key that all limits of a caller share. */
export function keyStart(prefix: string, id: string): string {
  return `${prefix}{${encodeIdentity(id)}}:`
}

/** The part of a stored key that all callers of a limit share. */
export function keyEnd(name: string, rule: Rule): string {
  return `${encodeName(name)}:${rule.keySuffix}`
}

const encodeName = memoize(name => encode(name, SPECIAL_IN_NAME))

export function policyIdentity(id: string): string | Buffer {
  const identity = bytesOf(id) ?? id
  const mayBeLong = identity.length > MAX_IDENTITY_BYTES / 3 // UTF-8 has at most three bytes for each unit of a string
  return mayBeLong && Buffer.byteLength(identity) > MAX_IDENTITY_BYTES ? hashed(identity) : identity
}

export function percentEncode(text: string, special: RegExp, encoding: BufferEncoding = 'utf8'): string {
  if (text.search(special) < 0) return text // the usual case, and much quicker
  return text.replace(special, run => Buffer.from(run, encoding).toString('hex').toUpperCase().replace(/../g, '%$&'))
}

/** Only what readKey makes counts as bytes, so that no other text can stand for an identity. */
function bytesOf(id: string): Buffer | undefined {
  if (id[0] !== BYTES_MARK) return undefined
  const bytes = Buffer.from(id.slice(1), 'hex')
  return readKey(bytes) === id ? bytes : undefined
}

function encodeIdentity(id: string): string {
  const bytes = bytesOf(id)
  if (!bytes) return encode(id, SPECIAL_IN_ID)
  const encoded = percentEncode(bytes.toString('latin1'), SPECIAL_IN_ID, 'latin1')
  return encoded.length > MAX_PLAIN_BYTES ? hashed(bytes) : encoded
}

function encode(text: string, special: RegExp): string {
  if (text === '') return '%e' // "{}" would be no hash tag
  const encoded = text.length > MAX_PLAIN_BYTES ? text : percentEncode(text, special)
  return encoded.length > MAX_PLAIN_BYTES ? hashed(text) : encoded
}

function hashed(text: string | Buffer): string {
  return `%h${createHash('sha256').update(text).digest().toString('base64url', 0, 24)}`
}
