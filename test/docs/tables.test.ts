import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ERRORS } from 'dmq-wire/base/errors'
import { configRows } from '../../scripts/reference/config-rows.ts'
import type { OptionSpec } from '../../src/server/options/options.ts'
import { OPTIONS } from '../../src/server/options/options.ts'
import { LOG_EVENTS } from '../../src/shared/base/log-events.ts'
import { LISTED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import { projectFiles } from '../harness/files.ts'

const root = join(import.meta.dirname, '..', '..')

test('docs/reference/errors.md lists the rows of the error table', () => {
  const page = readFileSync(join(root, 'docs/reference/errors.md'), 'utf8')
  const listed = [...page.matchAll(/^\| `(\w+)` \| (\d+) \| (-?\d+) \| (yes|no) \| (.*) \|$/gm)].map(match =>
    match.slice(1, 6),
  )
  const rows = Object.entries(ERRORS).map(([code, { status, kafka, retriable, meaning }]) => [
    code,
    String(status),
    String(kafka),
    retriable ? 'yes' : 'no',
    meaning,
  ])
  assert.deepEqual(listed, rows)
})

test('docs/reference/options.md lists the options', () => {
  const page = readFileSync(join(root, 'docs/reference/options.md'), 'utf8')
  const listed = [...page.matchAll(/^\| `([\w.-]+)` \| `--([\w-]+)` \| `(\w+)` \| (.*?) \| (.*) \|$/gm)].map(
    match => match.slice(1, 6),
  )
  const rows = (Object.values(OPTIONS) as OptionSpec[]).map(({ key, flag, env, default: value, purpose }) => [
    key,
    flag,
    env,
    value === undefined ? '' : String(value),
    purpose,
  ])
  assert.deepEqual(listed.sort(), rows.sort())
})

test('the page of log events lists the rows of their table', () => {
  const page = readFileSync(join(root, 'docs/reference/log-events.md'), 'utf8')
  const listed = [...page.matchAll(/^\| `([\w.-]+)` \| (.*?) \| (\w+) \| (.*) \|$/gm)].map(match =>
    match.slice(1, 5),
  )
  const rows = Object.entries(LOG_EVENTS).map(([name, { levels, nodes, meaning }]) => [
    name,
    levels,
    nodes,
    meaning,
  ])
  assert.deepEqual(listed, rows)
})

test('the page of configs lists every config, and those without effect', () => {
  const page = readFileSync(join(root, 'docs/reference/configs.md'), 'utf8')
  for (const rows of Object.values(configRows()))
    assert.ok(page.includes(rows), `run: npm run reference\n${rows}`)
})

test('the page of invariants states every rule that the simulator names', () => {
  const page = readFileSync(join(root, 'docs/internals/invariants.md'), 'utf8')
  const stated = new Set(page.match(/\b[ITBPGR]\d+\b/g))
  for (const file of projectFiles('test/simulator/**/*.ts', ['test/simulator/{mutations,tests}/*']))
    for (const [, name] of readFileSync(join(root, file), 'utf8').matchAll(/'([ITBPGR]\d+)'/g))
      assert.ok(stated.has(name!), `${file} names ${name}`)
})

test('the page on compatibility has the versions of each API', () => {
  const page = readFileSync(join(root, 'docs/reference/kafka-compatibility.md'), 'utf8')
  const listed = [...page.matchAll(/^\| ([A-Z][\w, ]+) \| (\d[\d, to]*) \|/gm)].flatMap(
    ([, names, versions]) => names!.split(', ').map((name, i) => `${name} ${versions!.split(', ')[i]}`),
  )
  const served = LISTED_APIS.map(
    ({ name, versions: { min, max } }) => `${name} ${min === max ? min : `${min} to ${max}`}`,
  )
  assert.deepEqual(listed.sort(), served.sort())
})
