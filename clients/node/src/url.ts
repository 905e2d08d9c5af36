export interface Credentials {
  username: string | undefined
  password: string | undefined
}

/** What a URL says about a store. */
export interface Target extends Credentials {
  /** Each is "host:port", or the path of a Unix socket. With masterSet, they are Sentinels. */
  addresses: [string, ...string[]]
  tls: boolean
  db: number
  masterSet: string | undefined
  sentinel: Credentials
}

const PARAMETERS = ['addr', 'db', 'master_set', 'sentinel_username', 'sentinel_password']

/**
 * Reads the URLs of the Go library. Its errors quote nothing from the URL: a password that was not
 * escaped can end up in any part.
 */
export function parseUrl(text: string): Target {
  const form = 'want redis://[user:password@]host[:port][/db], with special characters percent-encoded'
  check(URL.canParse(text) && !text.includes('#'), form)
  const url = new URL(text), query = url.searchParams, unix = url.protocol === 'unix:'
  check(unix || /^rediss?:$/.test(url.protocol), 'the scheme must be redis, rediss or unix')
  for (const [name, value] of query) {
    check(PARAMETERS.includes(name), `unknown parameter; there are ${PARAMETERS.join(', ')}`)
    check(name === 'addr' || (value && query.getAll(name).length === 1), `${name} needs one value`)
  }
  const parameter = (name: string) => query.get(name) ?? undefined
  const decode = (part: string) => {
    try {
      return decodeURIComponent(part) || undefined
    } catch {
      throw invalid(form)
    }
  }
  const masterSet = parameter('master_set'), path = decode(url.pathname) ?? ''
  const sentinel = { username: parameter('sentinel_username'), password: parameter('sentinel_password') }
  check(masterSet ?? !(sentinel.username ?? sentinel.password), 'a Sentinel\'s user needs master_set')
  check(!unix || (!url.host && path.startsWith('/') && !masterSet && !query.has('addr')),
    'want unix:///path/to/socket, without addr or master_set')
  const dbInPath = unix ? '' : path.slice(1), db = parameter('db') ?? (dbInPath || '0')
  check(!dbInPath || !query.has('db'), 'the database is given twice')
  check(/^\d{1,9}$/.test(db), 'the database must be a number from 0')

  const withPort = (address: string) => {
    const [, host, port = masterSet ? 26379 : 6379] =
      /^(\[[\da-f:.]+\]|[^\s:,/@[\]]+)(?::(\d+))?$/i.exec(address) ?? []
    check(host, 'want one host[:port]; further ones go in addr parameters')
    check(Number(port) >= 1 && Number(port) <= 65535, 'a port must be from 1 to 65535')
    return `${host.replace(/[[\]]/g, '')}:${Number(port)}` // IPv6 as servers announce it
  }
  return {
    addresses: unix ? [path] : [withPort(url.host), ...query.getAll('addr').map(withPort)],
    tls: url.protocol === 'rediss:', db: Number(db), masterSet, sentinel,
    username: decode(url.username), password: decode(url.password),
  }
}

export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}

function invalid(fault: string): TypeError {
  return new TypeError(`cellserver: invalid URL: ${fault}`)
}

function check(ok: unknown, fault: string): asserts ok {
  if (!ok) throw invalid(fault)
}
