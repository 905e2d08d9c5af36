// The cases that the Go, Python and Node libraries share, and other tests that need no server.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { addressKey } from 'cellserver'
import { clientKeys, looksProxied } from '../dist/address.js'
import { decide } from '../dist/decision.js'
import { fieldKey } from '../dist/field.js'
import { storedKey } from '../dist/key.js'
import { readLimits } from '../dist/limits.js'
import { Log } from '../dist/log.js'
import { responseHeaders, refusal } from '../dist/response.js'
import { parseRule } from '../dist/rule.js'
import { Store } from '../dist/store.js'
import { parseUrl } from '../dist/url.js'
import { folder, newLimiter } from './harness.mjs'

const read = path => readFileSync(new URL(path, import.meta.url), 'utf8')
const cases = JSON.parse(read('../../testdata/cases.json'))
const replies = JSON.parse(read('../../testdata/replies.json'))
const ruleOf = rule => readLimits({ name: 'n', rule }, 'id')[0].rule

test('the version is that of the server', () => {
  const [, version] = /Number = "(.*)"/.exec(read('../../../internal/version/doc.go'))
  assert.equal(JSON.parse(read('../package.json')).version, version, 'run npm version in clients/node')
  assert.equal(read('../LICENSE'), read('../../../LICENSE'))
})

test('notation', () => {
  for (const { text, canonical, warning } of cases.notation.valid) {
    const lines = [], log = new Log({ warn: line => lines.push(line) })
    for (const limits of [{ policy: 'p', fallback: text }, { name: 'n', rule: text }]) readLimits(limits, 'id', log)
    assert.equal(ruleOf(text).text, canonical, text)
    assert.deepEqual(lines, warning ? [`cellserver: rule ${JSON.stringify(text)}: ${warning}`] : [])
  }
  for (const { text, hint } of cases.notation.hints) {
    assert.throws(() => ruleOf(text), { message: `cellserver: invalid rule "${text}": ${hint}` })
  }
  for (const text of [...cases.notation.invalid, '1/day@Europe/BERLIN', '1/day@+01', '1/day@Mst', '1/day@us/eastern', '1/day@Asia/KOLKATA', '1/day@JST']) {
    assert.throws(() => ruleOf(text), /^TypeError: cellserver: invalid rule/, text)
  }
})

test('every zone can be used, also by an alias', () => {
  const aliases = ['MST', 'EST5EDT', 'US/Eastern', 'Asia/Kolkata', 'Europe/Kyiv', 'Etc/GMT+0', 'America/Knox_IN', 'NZ-CHAT', 'Japan']
  for (const zone of [...Intl.supportedValuesOf('timeZone'), ...aliases]) assert.equal(ruleOf(`1/day@${zone}`).calendar.zone, zone)
  assert.equal(readLimits({ policy: 'p', fallback: '1/day@Mst' }, 'id')[0].fail, 'local')
})

test('stored keys and arguments', () => {
  for (const { key, repeat = 1, name, rule: text, stored, milliseconds, seconds } of cases.keys.stored) {
    const rule = parseRule(text)
    assert.equal(storedKey('rl:', key.repeat(repeat), name, rule), stored)
    assert.equal(rule.inMilliseconds.join(' ').toLowerCase(), milliseconds.toLowerCase())
    assert.equal(rule.inSeconds.join(' ').toLowerCase(), seconds.toLowerCase())
  }
})

test('keys of headers', () => {
  for (const { header, value, key } of cases.keys.fields) {
    assert.equal(fieldKey(header.toLowerCase(), Buffer.from(value).toString('latin1'), '192.0.2.1'), key, value)
  }
  assert.equal(fieldKey('host', 'Example.COM.:8080', ''), fieldKey('host', 'example.com', ''))
})

test('addresses', () => {
  for (const c of cases.addresses.cases) {
    const keyOf = clientKeys({ trustedProxies: c.trusted, trustUnixSocket: c.trust_unix, ipv6Bits: c.ipv6_bits })
    assert.equal(keyOf(c.peer, c.forwarded_for.join(', ')), c.key, JSON.stringify(c))
    if (c.forwarded_for.length === 0 && !c.ipv6_bits) assert.equal(addressKey(c.peer), c.key, c.peer)
  }
  assert.deepEqual([null, undefined, 'a, b'].map(addressKey), ['unknown', 'unknown', 'unknown'])
  assert.equal(clientKeys({ trustedProxies: ['::/1'] })('10.0.0.1', '192.0.2.1'), '10.0.0.1')
  for (const network of ['', 'proxy', '10.0.0.0/33', '10.0.0.0/', '::/129', '10.0.0.1:80']) {
    assert.throws(() => clientKeys({ trustedProxies: [network] }), /is no network/, network)
  }
  for (const network of ['0.0.0.0/0', '10.0.0.0/0', '::/0', '2001:db8::/00', '::ffff:0:0/96', '::ffff:10.0.0.0/96']) {
    assert.throws(() => clientKeys({ trustedProxies: ['10.0.0.0/8', network] }), /choose its own address.*trustUnixSocket/, network)
  }
})

test('proxies that nobody has listed', () => {
  for (const c of cases.addresses.unlisted) assert.equal(looksProxied(c.peer, c.forwarded_for.join(', ')), c.unlisted, JSON.stringify(c))
})

test('responses', t => {
  const now = t.mock.method(Date, 'now'), random = t.mock.method(Math, 'random')
  for (const c of [...cases.headers.responses, ...cases.headers.policies]) {
    now.mock.mockImplementation(() => c.now_ms)
    const limits = c.limits.map(({ retry_after_ms, reset_after_ms, ...status }) => ({
      ...status, limit: status.rule ? parseRule(status.rule).burst : 0,
      retryAfterMs: Math.max(0, retry_after_ms), resetAfterMs: reset_after_ms,
    }))
    const decision = decide('id', limits, undefined, limits[c.decisive])
    decision.retryAfterMs = c.ban_ms ?? decision.retryAfterMs
    assert.equal(decision.blocked, c.blocked ?? false, c.about)
    for (const [i, chance] of [0, 0.999999].entries()) {
      random.mock.mockImplementation(() => chance)
      const { 'retry-after': wait, ...headers } = Object.fromEntries(new Headers(responseHeaders(decision)))
      assert.deepEqual(headers, c.headers, c.about)
      assert.equal(wait, c.retry_after?.[i].toString(), c.about)
    }
    const { status, body } = decision.allowed ? { status: 200 } : refusal(decision, undefined)
    assert.deepEqual([status, body], [c.status, c.body], c.about)
  }
})

test('replies to CL.CHECK, and outages after them', async t => {
  t.mock.method(Date, 'now', () => replies.now_ms)
  const send = t.mock.method(Store.prototype, 'send').mock
  for (const { about, calls } of replies.cases) {
    const limiter = newLimiter(t, `unix://${folder()}/none`)
    for (const [i, { check: [id, ...words], reply, ...want }] of calls.entries()) {
      send.mockImplementation(async () => reply ?? Promise.reject(new Error('down')))
      const given = words.flatMap((policy, at) => (at % 2 ? [] : { policy, cost: words[at + 1] }))
      const decision = await limiter.check(id, given)
      const fields = new Headers(responseHeaders(decision))
      assert.deepEqual([
        decision.allowed ? 'allowed' : decision.blocked ? 'blocked' : decision.overLimit ? 'over' : 'failed',
        decision.retryAfterMs || -1, fields.has('retry-after'), !decision.error,
        Object.fromEntries([...fields].filter(([name]) => name.includes('ratelimit'))),
      ], [want.outcome, want.retry_after_ms, want.retry_after_ms >= 0, !!reply, want.headers], `${about}, call ${i}`)
    }
  }
})

test('the type of a refusal', () => {
  for (const { accept, json } of cases.headers.accept) {
    const { body } = refusal({ overLimit: true, limits: [] }, accept.length ? accept.join(', ') : undefined)
    assert.equal(body !== 'Quota Exceeded\n', json, accept.join())
  }
})

test('calendar periods', () => {
  for (const [period, now, start, end] of [
    ['month:15', '2026-01-14T23:59Z', '2025-12-15T00:00Z', '2026-01-15T00:00Z'],
    ['month:15', '2026-01-15T00:00Z', '2026-01-15T00:00Z', '2026-02-15T00:00Z'],
    ['month:31', '2026-03-01T00:00Z', '2026-02-28T00:00Z', '2026-03-31T00:00Z'],
    ['year@Pacific/Auckland', '2026-12-31T12:00Z', '2026-12-31T11:00Z', '2027-12-31T11:00Z'],
    ['day@America/Havana', '2026-03-08T12:00Z', '2026-03-08T05:00Z', '2026-03-09T04:00Z'], // skips midnight
    ['day@America/Havana', '2026-11-01T12:00Z', '2026-11-01T04:00Z', '2026-11-02T05:00Z'], // repeats it
  ]) {
    const found = parseRule(`1/${period}`).calendar.periodAt(Date.parse(now))
    assert.deepEqual(found, { start: Date.parse(start), end: Date.parse(end) }, `${period} at ${now}`)
  }
})

test('URLs', () => {
  for (const [url, want] of Object.entries({
    'redis://host': { addresses: ['host:6379'], db: 0, tls: false, password: undefined },
    'rediss://u%40:p%2F@[::1]:7/3': { addresses: ['::1:7'], db: 3, tls: true, username: 'u@', password: 'p/' },
    'redis://a?addr=b:1&master_set=m&sentinel_password=s': {
      addresses: ['a:26379', 'b:1'], masterSet: 'm', sentinel: { username: undefined, password: 's' },
    },
    'unix:///run/c.sock?db=2': { addresses: ['/run/c.sock'], db: 2 },
    'unix:///s?db=0&password=pw': { addresses: ['/s'], password: 'pw' },
    'unix://app@/s?password=p%40': { addresses: ['/s'], username: 'app', password: 'p@' },
    'unix://app:pw@/s': { addresses: ['/s'], username: 'app', password: 'pw' },
  })) {
    const target = parseUrl(url)
    assert.deepEqual(target, { ...target, ...want })
  }
  for (const url of [
    undefined, '', 'secret', 'host:6379', 'http://secret', 'redis://', 'redis://:secret#x@h', 'redis://u:secret/x@h',
    'redis://:secret%@h', 'redis://h/secret', 'redis://h?secret=1', 'redis://h/1?db=2', 'redis://h:0', 'redis://a,secret',
    'redis://h?addr=', 'redis://h?master_set=', 'redis://h?sentinel_password=secret', 'unix://secret/path',
    'unix://:secret@/s?password=secret', 'unix:///s?password=', 'unix://u@secret/s', 'redis://h?password=secret', 'redis://h?ssl_secret=1',
  ]) {
    assert.throws(() => parseUrl(url), error => /invalid URL/.test(error.message) && !inspect(error).includes('secret'), url)
  }
  for (const [name, hint] of Object.entries({
    ssl_cert_reqs: 'option tls', ssl_ca_certs: 'option tls', socket_timeout: 'timeoutMs', connectTimeout: 'timeoutMs', ssl: 'rediss://',
    password: 'before the host', master_name: 'master_set', max_connections: 'remove it',
  })) assert.throws(() => parseUrl(`redis://h?${name}=1`), new RegExp(`the parameter ${name} .*${hint}`))
})
