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

const NO_HOST = 'socket'
const PARAMETERS = ['addr', 'db', 'master_set', 'sentinel_username', 'sentinel_password']

/** What to do about the parameters of other Redis clients. Only these names may be quoted. */
const HINTS: [names: string, hint: string][] = [
  ['username password', 'write user:password@ before the host'],
  ['socket_timeout timeout read_timeout write_timeout pool_timeout commandTimeout', 'use the option timeoutMs'],
  ['socket_connect_timeout dial_timeout connectTimeout', 'connecting may take a second, or the option timeoutMs if that is more'],
  ['ssl tls', 'use the scheme rediss://'],
  ['ssl_... skip_verify', 'use the option tls; certificates are verified by default'],
  ['master_name', 'use master_set'],
  [
    'max_connections pool_size pool_fifo min_idle_conns max_idle_conns max_active_conns conn_max_idle_time conn_max_lifetime '
    + 'health_check_interval socket_keepalive retry_on_timeout retry_on_error max_retries min_retry_backoff max_retry_backoff '
    + 'max_redirects protocol client_name decode_responses encoding',
    'remove it, since the package manages its connections itself',
  ],
]

/**
 * Reads the URLs of the Go library. Its errors quote nothing from the URL: a password that was not
 * escaped can end up in any part.
 */
export function parseUrl(text: string): Target {
  const form = 'want redis://[user:password@]host[:port][/db], with special characters percent-encoded'
  // The URL standard allows no user without a host, so a socket's URL gets a stand-in.
  const withHost = String(text).replace(/^(unix:\/\/(?:[^/?]*@)?)\//i, `$1${NO_HOST}/`)
  check(URL.canParse(withHost) && !withHost.includes('#'), form)
  const url = new URL(withHost), query = url.searchParams, unix = url.protocol === 'unix:'
  check(unix || /^rediss?:$/.test(url.protocol), 'the scheme must be redis, rediss or unix')
  for (const [name, value] of query) {
    if (!PARAMETERS.includes(name) && !(unix && name === 'password')) throw unknownParameter(name)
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
  check(!unix || ((!url.host || withHost !== text) && path.startsWith('/') && !masterSet && !query.has('addr')),
    'want unix:///path/to/socket, without addr or master_set')
  check(!url.password || !query.has('password'), 'the URL gives the password twice')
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
    username: decode(url.username), password: decode(url.password) ?? parameter('password'),
  }
}

export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}

function unknownParameter(name: string): TypeError {
  const listed = name.startsWith('ssl_') ? 'ssl_...' : name
  const [, hint] = HINTS.find(([names]) => names.split(' ').includes(listed)) ?? []
  const shown = /^ssl_(?:cert_reqs|ca_certs|ca_path|ca_data|certfile|keyfile|check_hostname)$/.test(name) ? name : listed
  return invalid(hint ? `the parameter ${shown} is not supported: ${hint}` : `unknown parameter; there are ${PARAMETERS.join(', ')}`)
}

function invalid(fault: string): TypeError {
  return new TypeError(`cellserver: invalid URL: ${fault}`)
}

function check(ok: unknown, fault: string): asserts ok {
  if (!ok) throw invalid(fault)
}
