// The writer of commands and the parser of replies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReplyError } from '../dist/error.js'
import { encode, MAX_DEPTH, MAX_REPLY_BYTES, MAX_STRING_BYTES, Parser } from '../dist/resp.js'

/** Feeds the chunks through one buffer, as a socket does, and spoils that after each. */
function parse(...chunks) {
  const values = []
  const parser = new Parser(reply => values.push(reply), push => values.push({ push }))
  const buffer = Buffer.alloc(Math.max(...chunks.map(chunk => Buffer.byteLength(chunk))) + 4)
  for (const chunk of chunks) parser.feed(buffer, Buffer.from(chunk).copy(buffer.fill('\r\n')))
  return values
}

const REPLIES = [
  [':0\r\n', 0], [':-1\r\n', -1], [':9007199254740991\r\n', Number.MAX_SAFE_INTEGER], [':9223372036854775807\r\n', 2 ** 63],
  ['+OK\r\n', 'OK'], ['+\r\n', ''], ['$0\r\n\r\n', ''], ['$7\r\na\r\n:1\r\n\r\n', 'a\r\n:1\r\n'], ['$5\r\né€\r\n', 'é€'],
  [`$70\r\n${'x'.repeat(70)}\r\n`, 'x'.repeat(70)], ['$14\r\n>1\r\n+closing\r\n\r\n', '>1\r\n+closing\r\n'],
  ['$-1\r\n', null], ['*-1\r\n', null], ['_\r\n', null], ['#t\r\n', 1], ['#f\r\n', 0], [',1.5\r\n', '1.5'],
  ['(12345678901234567890123\r\n', '12345678901234567890123'], ['=6\r\ntxt:ab\r\n', 'ab'],
  ['-ERR no\r\n', new ReplyError('ERR no')], ['!6\r\nERR no\r\n', new ReplyError('ERR no')],
  ['*0\r\n', []], ['~1\r\n:1\r\n', [1]], ['%2\r\n+a\r\n:1\r\n+b\r\n*0\r\n', ['a', 1, 'b', []]],
  ['*3\r\n*1\r\n*2\r\n:1\r\n_\r\n-ERR in\r\n*1\r\n$1\r\nz\r\n', [[[1, null]], new ReplyError('ERR in'), ['z']]],
  ['|1\r\n+ttl\r\n:3\r\n*2\r\n:1\r\n|1\r\n+a\r\n*1\r\n:9\r\n:2\r\n', [1, 2]], ['>1\r\n+closing\r\n', { push: ['closing'] }],
]

test('every split of the input gives the same replies', () => {
  for (const [text, value] of REPLIES) {
    const bytes = Buffer.from(`${text}:7\r\n`)
    for (let i = 0; i <= bytes.length; i++) {
      for (let j = i; j <= bytes.length; j++) {
        assert.deepEqual(parse(bytes.subarray(0, i), bytes.subarray(i, j), bytes.subarray(j)), [value, 7], `${JSON.stringify(text)} cut at ${i} and ${j}`)
      }
    }
  }
  const all = Buffer.from(REPLIES.map(([text]) => text).join(''))
  assert.deepEqual(parse(...[...all].map(byte => Buffer.of(byte))), REPLIES.map(([, value]) => value))
})

test('no reply is passed on before its last byte', () => {
  for (const [text] of REPLIES) assert.deepEqual(parse(Buffer.from(text).subarray(0, -1)), [], text)
})

test('strings that share a place in the cache stay apart', () => {
  const texts = ['Aa', 'BB', 'Aa', ...Array.from({ length: 5000 }, (_, i) => `limit${i % 2500}`)]
  assert.deepEqual(parse(texts.map(text => `+${text}\r\n`).join('')), texts)
  assert.deepEqual(parse('+é\r\n', Buffer.from('+é\r\n', 'latin1')), ['é', '\ufffd'])
})

test('invalid input is an error, however it is split', () => {
  for (const text of ['HTTP/1.1 400\r\n', '\r\n', ':\r\n', ':-\r\n', ':1x\r\n', ':1\rx', '$1\r\nab\r\n', '$-2\r\n', '*-2\r\n', '*x\r\n', '$?\r\n']) {
    for (let i = 0; i <= text.length; i++) assert.throws(() => parse(text.slice(0, i), text.slice(i)), /not valid RESP/, `${JSON.stringify(text)} cut at ${i}`)
  }
})

test('strings, depth and whole replies are bounded', () => {
  const bulk = n => `$${n}\r\n${'x'.repeat(n)}\r\n`
  const fitting = Math.floor(MAX_REPLY_BYTES / bulk(MAX_STRING_BYTES).length)
  for (const [most, reply] of [
    [MAX_STRING_BYTES, bulk], [MAX_STRING_BYTES, n => `+${'x'.repeat(n)}\r\n`], [MAX_DEPTH, n => `${'*1\r\n'.repeat(n)}_\r\n`],
    [fitting, n => `*${n}\r\n${bulk(MAX_STRING_BYTES).repeat(n)}`],
  ]) {
    assert.equal(parse(reply(most), reply(most)).length, 2)
    assert.throws(() => parse(reply(most + 1)), /not valid RESP/)
  }
  for (const endless of ['$999999999999\r\n', '*999999999999\r\n', '+'.repeat(MAX_STRING_BYTES + 2)]) assert.throws(() => parse(endless), /not valid RESP/)
})

test('a command has the UTF-8 of its text, and the bytes of its buffers', () => {
  const written = encode({ command: 'get', args: ['', 'a\r\nb', 'é', '\ud800', Buffer.of(0xff, 0)] })
  assert.equal(written, '*6\r\n$3\r\nget\r\n$0\r\n\r\n$4\r\na\r\nb\r\n$2\r\n\xc3\xa9\r\n$3\r\n\xef\xbf\xbd\r\n$2\r\n\xff\0\r\n')
})
