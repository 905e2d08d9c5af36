import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from './harness.mjs'

test('no module imports itself, not even for types', () => {
  const source = join(root, 'clients/node/src')
  const done = new Set()
  const visit = (name, path) => {
    assert.ok(!path.includes(name), [...path, name].join(' imports '))
    if (done.has(name)) return
    for (const [, other] of readFileSync(join(source, name), 'utf8').matchAll(/from '\.\/(.*)\.js'/g)) visit(`${other}.ts`, [...path, name])
    done.add(name)
  }
  for (const name of readdirSync(source)) visit(name, [])
})
