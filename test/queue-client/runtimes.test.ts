import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../harness/program.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

test('the program that tries dmq-queue on Node, Bun and Deno calls every public method', () => {
  const methods = read('packages/dmq-queue/src/types.ts').matchAll(/^ {2}(\w+)(?:<.*?>)?\(/gm)
  const program = read('scripts/runtimes/queue.mjs')
  const names = Array.from(methods, ([, name]) => name)
  assert.ok(names.includes('result'))
  assert.deepEqual(
    names.filter(name => !program.includes(`.${name}(`)),
    [],
  )
})
