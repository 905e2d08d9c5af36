// Finds out which server has a key.
import { StoreError } from './error.js'
import { bytesOf } from './resp.js'
import { splitAddress, type Target } from './url.js'

const SLOTS = 16384

export interface Topology {
  /** The master's address, or in a cluster that of each slot. */
  masters: string[]
  /** The servers that can be asked for the topology, in a cluster. */
  members: string[]
}

export type Ask = (command: string, ...args: string[]) => Promise<unknown>
type Member = [host: string | null, port: number]
type SlotRange = [first: number, last: number, master: Member, ...replicas: Member[]]

/** Asks the server or Sentinel at an address. */
export async function readTopology(target: Target, address: string, ask: Ask): Promise<Topology> {
  const fault = (text: string) => new StoreError('MISCONFIGURED', `${address}: ${text}`)
  if (target.masterSet) {
    const master = (await ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', target.masterSet)) as string[] | null
    if (!master) throw fault('this Sentinel does not know the master_set')
    return { masters: [master.join(':')], members: [] }
  }
  // HELLO needs no permission, so the user of a single server needs none for CLUSTER.
  const hello = (await ask('HELLO', '3')) as unknown[]
  const mode = hello[hello.indexOf('mode') + 1]
  if (mode === 'sentinel') throw fault('this is a Sentinel: add master_set to the URL')
  if (mode !== 'cluster') {
    if (target.addresses.some(other => other !== address)) throw fault('this server is not in a cluster')
    return { masters: [address], members: [] }
  }
  if (address.startsWith('/')) throw fault('a cluster cannot be reached through a Unix socket')
  const masters = new Array<string>(SLOTS).fill(address) // which redirects, or says CLUSTERDOWN
  const members = new Set<string>()
  for (const [first, last, ...servers] of (await ask('CLUSTER', 'SLOTS')) as SlotRange[]) {
    servers.forEach(([host, port], i) => {
      if (host === '?' || port === 0) return
      const member = announced(`${host ?? ''}:${port}`, address)
      if (i === 0) masters.fill(member, first, last + 1)
      members.add(member)
    })
  }
  return { masters, members: [...members] }
}

/** Returns "master" or "replica". HELLO tells that as ROLE does, and needs no permission. */
export async function readRole(ask: Ask): Promise<unknown> {
  const hello = (await ask('HELLO', '3')) as unknown[]
  return hello[hello.indexOf('role') + 1]
}

/** Completes an address from the server at asked, which names no host for its own. */
export function announced(address: string, asked: string): string {
  return splitAddress(address).host ? address : splitAddress(asked).host + address
}

export function slotOf(key: string | Buffer): number {
  const bytes = bytesOf(key)
  const open = bytes.indexOf('{')
  const close = bytes.indexOf('}', open + 1)
  let crc = 0 // CRC-16/XMODEM
  const hasTag = open >= 0 && close > open + 1
  for (let at = hasTag ? open + 1 : 0, end = hasTag ? close : bytes.length; at < end; at++) {
    crc ^= bytes.charCodeAt(at) << 8
    for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff
  }
  return crc % SLOTS
}
