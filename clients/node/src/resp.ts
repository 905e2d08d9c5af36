// The Redis protocol: a writer of commands, and an incremental parser of replies in RESP2 and RESP3.
import { Buffer } from 'node:buffer'
import { InvalidReply, ReplyError } from './error.js'

/** Far above CLUSTER SLOTS, the longest reply that is asked for. */
export const MAX_REPLY_BYTES = 16 << 20
/** Bounds one string or line, which is copied again with each chunk until it is complete. */
export const MAX_STRING_BYTES = 64 << 10
export const MAX_DEPTH = 16

const CR = 13
const LF = 10
const MINUS = 45
const ZERO = 48
/** The first bytes of values. */
const enum Type {
  Integer = 58, // :
  Simple = 43, // +
  Error = 45, // -
  Bulk = 36, // $
  BulkError = 33, // !
  Verbatim = 61, // =
  Null = 95, // _
  Boolean = 35, // #
  Double = 44, // ,
  BigNumber = 40, // (
  Array = 42, // *
  Set = 126, // ~
  Map = 37, // %
  Attribute = 124, // |
  Push = 62, // >
}

const TYPES = Buffer.from(':+-$!=_#,(*~%|>')

export interface Command {
  command: string
  args: (string | Buffer)[]
}

/** Returns a command's bytes as latin1, so that text and binary keys can share one write. */
export function encode({ command, args }: Command): string {
  let bytes = `*${args.length + 1}\r\n$${command.length}\r\n${command}\r\n`
  for (const arg of args) {
    const word = bytesOf(arg)
    bytes += `$${word.length}\r\n${word}\r\n`
  }
  return bytes
}

/** Returns a string with a character for each byte of a word. */
export function bytesOf(word: string | Buffer): string {
  const isAscii = typeof word === 'string' && Buffer.byteLength(word) === word.length
  return isAscii ? word : Buffer.from(word).toString('latin1')
}

/** An array, set, map, attribute or push message whose elements are still being read. */
interface Aggregate {
  type: Type
  elements: unknown[]
  missing: number
  parent: Aggregate | undefined
  depth: number
}

/**
 * Gives each reply the shape that it has in RESP2: a map is a flat array, a boolean is 0 or 1, and a
 * double is text. An error is a ReplyError. An integer is exact up to 2^53, and rounded beyond.
 */
export class Parser {
  readonly #onReply: (reply: unknown) => void
  readonly #onPush: (message: unknown[]) => void
  /** The beginning of a value whose end has not arrived. */
  #rest: Buffer | undefined
  /** The innermost aggregate that is incomplete. */
  #open: Aggregate | undefined
  /** How many bytes of the current reply have been parsed. */
  #replyBytes = 0

  constructor(onReply: (reply: unknown) => void, onPush: (message: unknown[]) => void) {
    this.#onReply = onReply
    this.#onPush = onPush
  }

  /**
   * Parses the first bytes of a chunk, and keeps no reference to it. It throws for input that is invalid
   * or too large, and must not be used after that.
   */
  feed(chunk: Buffer, length: number): void {
    const data = this.#rest ? Buffer.concat([this.#rest, chunk.subarray(0, length)]) : chunk
    const end = this.#rest ? data.length : length
    let at = 0
    while (at < end) {
      const next = this.#readValue(data, at, end)
      if (next === at) break
      at = next
    }
    this.#rest = at < end ? Buffer.from(data.subarray(at, end)) : undefined
  }

  /** Reads a scalar or the header of an aggregate. It returns where that ends, or start if it is incomplete. */
  #readValue(data: Buffer, start: number, end: number): number {
    const type: Type = data[start] as number
    const from = start + 1
    let to = start
    while (to < end && data[to] !== CR) to++
    if (to - from > MAX_STRING_BYTES) throw invalid('a line is too long')
    let next = to + 2
    if (next > end && TYPES.includes(type)) return start
    // Another protocol may never send the end of a line.
    if (next > end) throw unknownType(type)
    if (data[to + 1] !== LF) throw invalid('a line lacks its end')

    let value: unknown
    switch (type) {
      case Type.Integer:
        value = readInteger(data, from, to)
        break
      case Type.Bulk: case Type.BulkError: case Type.Verbatim: {
        const length = readLength(data, from, to, MAX_STRING_BYTES)
        if (length < 0) {
          value = null
          break
        }
        const stop = next + length
        if (stop + 2 > end) return start
        if (data[stop] !== CR || data[stop + 1] !== LF) throw invalid('a string lacks its end')
        const text = readText(data, next, stop)
        value = type === Type.Bulk ? text : type === Type.Verbatim ? text.slice('txt:'.length) : new ReplyError(text)
        next = stop + 2
        break
      }
      case Type.Array: case Type.Set: case Type.Map: case Type.Attribute: case Type.Push:
        this.#count(next - start)
        this.#begin(type, readLength(data, from, to, MAX_REPLY_BYTES))
        return next
      case Type.Simple: case Type.Double: case Type.BigNumber:
        value = readText(data, from, to)
        break
      case Type.Error:
        value = new ReplyError(readText(data, from, to))
        break
      case Type.Boolean:
        value = Number(readText(data, from, to) === 't')
        break
      case Type.Null:
        value = null
        break
      default:
        throw unknownType(type)
    }
    this.#count(next - start)
    this.#add(type, value)
    return next
  }

  #count(bytes: number): void {
    if ((this.#replyBytes += bytes) > MAX_REPLY_BYTES) throw invalid('it is too long')
  }

  #begin(type: Type, length: number): void {
    if (length <= 0) {
      this.#add(type, length < 0 ? null : [])
      return
    }
    const parent = this.#open
    const depth = (parent?.depth ?? 0) + 1
    if (depth > MAX_DEPTH) throw invalid('it is nested too deeply')
    const hasPairs = type === Type.Map || type === Type.Attribute
    this.#open = { type, elements: [], missing: hasPairs ? 2 * length : length, parent, depth }
  }

  /** Adds a complete value to its aggregate, which may complete that in turn. */
  #add(type: Type, value: unknown): void {
    // An attribute only describes the value that follows it.
    while (type !== Type.Attribute) {
      const open = this.#open
      if (!open) {
        this.#replyBytes = 0
        if (type === Type.Push) this.#onPush((value ?? []) as unknown[])
        else this.#onReply(value)
        return
      }
      open.elements.push(value)
      if (--open.missing > 0) return
      this.#open = open.parent
      type = open.type
      value = open.elements
    }
  }
}

function readInteger(data: Buffer, from: number, to: number): number {
  const isNegative = data[from] === MINUS
  let at = isNegative ? from + 1 : from
  if (at === to) throw invalid('a number has no digits')
  let n = 0
  for (; at < to; at++) {
    const digit = (data[at] as number) - ZERO
    if (digit < 0 || digit > 9) throw invalid('a number has other bytes than digits')
    n = n * 10 + digit
  }
  if (n > Number.MAX_SAFE_INTEGER) return Number(data.toString('latin1', from, to)) // the sum has rounded more than once
  return isNegative ? 0 - n : n
}

/** A length of -1 stands for null. */
function readLength(data: Buffer, from: number, to: number, most: number): number {
  const length = readInteger(data, from, to)
  if (length < -1 || length > most) throw invalid('a length is out of range')
  return length
}

const MAX_KNOWN_BYTES = 64
/** Short ASCII strings of recent replies, by a hash of their bytes. The size is a power of two. */
const known = new Array<string>(1024).fill('')

/** Names and rules are the same in each reply, and comparing their bytes is quicker than decoding them. */
function readText(data: Buffer, from: number, to: number): string {
  const length = to - from
  if (length > MAX_KNOWN_BYTES) return data.toString('utf8', from, to)
  let hash = 0
  for (let at = from; at < to; at++) hash = (hash * 31 + (data[at] as number)) | 0
  const index = hash & (known.length - 1)
  const candidate = known[index] as string
  let same = candidate.length === length
  for (let i = 0; same && i < length; i++) same = candidate.charCodeAt(i) === data[from + i]
  if (same) return candidate
  const text = data.toString('utf8', from, to)
  if (!/[^ -~]/.test(text)) known[index] = text
  return text
}

function unknownType(byte: number): Error {
  return invalid(`a value begins with the byte ${byte}`)
}

function invalid(fault: string): Error {
  return new InvalidReply(`the reply is not valid RESP: ${fault}`)
}
