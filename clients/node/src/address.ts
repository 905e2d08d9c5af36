// Clients' addresses and their keys, as the Go package internal/rule/caller has them.
import { isIPv4, isIPv6, type Socket } from 'node:net'
import { check } from './check.js'
import { memoize } from './memo.js'

export interface AddressOptions {
  /**
   * The addresses or networks of your own proxies, such as "10.0.0.0/8". X-Forwarded-For is read
   * only through these, from the right. The framework's own setting for proxies plays no part. An empty
   * array says that there is no proxy. Without this option, a request that seems to come through a proxy
   * gets 503 if it is counted by its address, unless its limits fail open.
   */
  trustedProxies?: readonly string[]
  /**
   * Makes every peer without an address a trusted proxy: that of a Unix socket, or a platform such as
   * AWS Lambda. It must append the client's address to X-Forwarded-For.
   */
  trustUnixSocket?: boolean
  /** The length of the prefix that identifies an IPv6 client. The default is 64. */
  ipv6Bits?: number
}

/** The key of all clients whose address is not known. */
export const UNKNOWN = 'unknown'

// An address is a bigint of 128 bits, with IPv4 in ::ffff:0:0/96.
type Network = [address: bigint, bits: number]
const IPV4 = 0xffffn << 32n
const DEFAULT_IPV6_BITS = 64
const NAT64_WELL_KNOWN = parseNetwork('64:ff9b::/96')
const NAT64 = parseNetwork('64:ff9b::/47')
const NOT_PUBLIC = [
  '0.0.0.0', '10.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16',
  '224.0.0.0/4', '255.255.255.255',
].map(parseNetwork)
/** Where an application's own proxies are. */
const INTERNAL = [
  '10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16', '::1', 'fc00::/7', 'fe80::/10',
].map(parseNetwork)

/**
 * Returns the key by which the middleware counts an address: "203.0.113.7" for IPv4, also if it is
 * mapped or translated to IPv6, and "2001:db8::/64" for IPv6. Without an address, it is "unknown".
 */
export function addressKey(address: string | null | undefined): string {
  return keyOf(parseHop(address ?? ''), DEFAULT_IPV6_BITS)
}

/**
 * Returns a function for the key of a request's client.
 *
 * Each proxy appends the address of its peer, so an entry is reliable only if all to its right are
 * trusted proxies. The walk never passes an entry that it cannot read. onIgnored is called if the
 * header comes from a peer that is not trusted.
 */
export function clientKeys({ trustedProxies = [], trustUnixSocket = false, ipv6Bits = DEFAULT_IPV6_BITS }: AddressOptions) {
  check(Array.isArray(trustedProxies), 'trustedProxies is an array')
  check(typeof trustUnixSocket === 'boolean', 'trustUnixSocket is true or false')
  check(Number.isInteger(ipv6Bits) && ipv6Bits >= 1 && ipv6Bits <= 128, 'ipv6Bits is from 1 to 128')
  const proxies = trustedProxies.map(parseProxies)
  const trusts = (address: bigint | undefined) => address !== undefined && proxies.some(p => contains(p, address))
  // Most requests come from an address that has sent others.
  const readHop = memoize(entry => {
    const address = parseHop(entry)
    return { isAddress: address !== undefined, isTrusted: trusts(address), key: keyOf(address, ipv6Bits) }
  })
  return (peer: string | undefined, forwardedFor: string | undefined, onIgnored?: () => void): string => {
    let client = readHop(peer ?? '')
    if (client.isAddress ? client.isTrusted : trustUnixSocket) {
      for (const entry of (forwardedFor ?? '').split(',').reverse()) {
        const hop = readHop(entry)
        if (hop.isAddress) client = hop
        if (!hop.isTrusted) break
      }
    } else if (forwardedFor) {
      onIgnored?.()
    }
    return client.key
  }
}

/**
 * Reports whether a request with this X-Forwarded-For seems to come through a proxy of the application.
 * A peer that the header names was taken from it by a server or framework, and so is the client.
 */
export function looksProxied(peer: string | undefined, forwardedFor: string): boolean {
  const { address, isInternal } = readPeer(peer ?? '')
  if (!isInternal || forwardedFor.trim() === '') return false
  return address === undefined || !forwardedFor.split(',').some(entry => readPeer(entry).address === address)
}

const readPeer = memoize(entry => {
  const address = parseHop(entry)
  return { address, isInternal: address === undefined || INTERNAL.some(network => contains(network, address)) }
})

/**
 * Reports whether a socket has no remote address because its peer is gone. It must not pass for a
 * Unix socket then, nor for the stand-in of an adapter for another runtime.
 */
export function hasLostPeer(socket: Socket): boolean {
  // In HTTP/2, destroyed is that of the stream, which outlives the socket for a moment.
  const isTcp = Boolean(socket.localAddress) || typeof (socket.server?.address() ?? '') !== 'string'
  return socket.destroyed || isTcp
}

function keyOf(address: bigint | undefined, ipv6Bits: number): string {
  if (address === undefined) return UNKNOWN
  // NAT64's well-known prefix is for public addresses only, so it is no way to pass for a private one.
  const ipv4 = IPV4 | (address & 0xffffffffn)
  if (address === ipv4 || (contains(NAT64_WELL_KNOWN, address) && !NOT_PUBLIC.some(n => contains(n, ipv4)))) {
    const n = Number(address & 0xffffffffn)
    return `${n >>> 24}.${(n >>> 16) & 255}.${(n >>> 8) & 255}.${n & 255}`
  }
  const bits = contains(NAT64, address) ? 128 : ipv6Bits // an IPv4 address is somewhere in there
  const hex = ((address >> BigInt(128 - bits)) << BigInt(128 - bits)).toString(16).padStart(32, '0')
  return `${canonical(hex.replace(/.{4}(?!$)/g, '$&:'))}/${bits}`
}

function contains([network, bits]: Network, address: bigint): boolean {
  const isIPv4Network = bits >= 96 && network >> 32n === 0xffffn
  return (network ^ address) >> BigInt(128 - bits) === 0n && isIPv4Network === (address >> 32n === 0xffffn)
}

function parseProxies(text: string): Network {
  const network = parseNetwork(text)
  const [address, bits] = network
  const isAllOfIPv4 = bits === 96 && address >> 32n === 0xffffn
  check(bits > 0 && !isAllOfIPv4, `trustedProxies has ${JSON.stringify(text)}, so any client could choose its own address. `
    + 'Name only the networks of your proxies, or set trustUnixSocket if the peer has no address')
  return network
}

function parseNetwork(text: string): Network {
  const [, host = '', length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const address = parseAddress(host), bits = length ? Number(length) + (isIPv4(host) ? 96 : 0) : 128
  check(address !== undefined && bits <= 128, `${JSON.stringify(text)} is no network such as "10.0.0.0/8"`)
  return [address, bits]
}

/** Reads an address with or without a port, brackets and a zone. */
function parseHop(entry: string): bigint | undefined {
  if (entry.includes(',')) return undefined // a list, whose first entry would pass for a host with a port
  const text = entry.trim(), [, bracketed, beforePort] = /^\[(.*)\](?::[^:]*)?$|^([^:]*):[^:]*$/.exec(text) ?? []
  return parseAddress(bracketed ?? beforePort ?? text)
}

function parseAddress(text: string): bigint | undefined {
  const ipv4 = text.startsWith('::ffff:') ? text.slice(7) : text
  if (isIPv4(ipv4)) return IPV4 | BigInt(ipv4.split('.').reduce((sum, part) => sum * 256 + Number(part), 0))
  const ipv6 = text.replace(/%.+/, '')
  if (!isIPv6(ipv6) || !URL.canParse(`http://[${ipv6}]`)) return undefined
  const digits = (groups: string) => groups.split(':').map(group => group.padStart(4, '0')).join('')
  const [head = '', tail = ''] = canonical(ipv6).split('::').map(digits)
  return BigInt(`0x${head.padEnd(32 - tail.length, '0')}${tail}`)
}

/** Returns an IPv6 address in hex, with its longest run of zeros left out. */
function canonical(ipv6: string): string {
  return new URL(`http://[${ipv6}]`).hostname.slice(1, -1)
}
