// Clients' addresses and their keys, as the Go package internal/rule/caller has them.
import { isIPv4, isIPv6, type Socket } from 'node:net'
import { check } from './check.js'

export interface AddressOptions {
  /**
   * The addresses or networks of your own proxies, such as "10.0.0.0/8". X-Forwarded-For is read
   * only through these, from the right. The framework's own setting for proxies plays no part.
   */
  trustedProxies?: readonly string[]
  /** Makes the peer of a Unix socket a trusted proxy. */
  trustUnixSocket?: boolean
  /** The length of the prefix that identifies an IPv6 client. The default is 64. */
  ipv6Bits?: number
}

// An address is a bigint of 128 bits, with IPv4 in ::ffff:0:0/96.
type Network = [address: bigint, bits: number]
const IPV4 = 0xffffn << 32n
const NAT64_WELL_KNOWN = parseNetwork('64:ff9b::/96')
const NAT64 = parseNetwork('64:ff9b::/47')
const NOT_PUBLIC = [
  '0.0.0.0', '10.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16',
  '224.0.0.0/4', '255.255.255.255',
].map(parseNetwork)

/**
 * Returns a function for the key of a request: "203.0.113.7", "2001:db8::/64" or "unknown".
 *
 * Each proxy appends the address of its peer, so an entry is reliable only if all to its right are
 * trusted proxies. The walk never passes an entry that it cannot read. onIgnored is called if the
 * header comes from a peer that is not trusted.
 */
export function addressKey({ trustedProxies = [], trustUnixSocket = false, ipv6Bits = 64 }: AddressOptions) {
  check(Array.isArray(trustedProxies), 'trustedProxies is an array')
  check(typeof trustUnixSocket === 'boolean', 'trustUnixSocket is true or false')
  check(Number.isInteger(ipv6Bits) && ipv6Bits >= 1 && ipv6Bits <= 128, 'ipv6Bits is from 1 to 128')
  const proxies = trustedProxies.map(parseNetwork)
  const trusts = (address: bigint | undefined) => address !== undefined && proxies.some(p => contains(p, address))
  return (
    peer: string | undefined, unixSocket: boolean, forwardedFor: string | undefined, onIgnored?: () => void,
  ): string => {
    let client = parseHop(peer ?? '')
    if (unixSocket ? trustUnixSocket : trusts(client)) {
      for (const entry of (forwardedFor ?? '').split(',').reverse()) {
        const hop = parseHop(entry)
        client = hop ?? client
        if (!trusts(hop)) break
      }
    } else if (forwardedFor) {
      onIgnored?.()
    }
    return client === undefined ? 'unknown' : keyOf(client, ipv6Bits)
  }
}

/**
 * Says why a socket has no remote address. A TCP socket has none once its peer is gone, and must
 * not pass for a Unix socket then. Adapters for other runtimes pass a stand-in, or nothing.
 */
export function withoutAddress(socket: Socket | undefined): 'gone' | 'unix' | 'other' {
  if (!socket) return 'other'
  // In HTTP/2, destroyed is that of the stream, which outlives the socket for a moment.
  if (socket.destroyed || socket.localAddress || typeof (socket.server?.address() ?? '') !== 'string') return 'gone'
  return socket.destroyed === false ? 'unix' : 'other'
}

function keyOf(address: bigint, ipv6Bits: number): string {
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

function parseNetwork(text: string): Network {
  const [, host = '', length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const address = parseAddress(host), bits = length ? Number(length) + (isIPv4(host) ? 96 : 0) : 128
  check(address !== undefined && bits <= 128, `${JSON.stringify(text)} is no network such as "10.0.0.0/8"`)
  return [address, bits]
}

/** Reads an address with or without a port, brackets and a zone. */
function parseHop(entry: string): bigint | undefined {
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
