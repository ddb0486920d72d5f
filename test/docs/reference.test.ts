import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { wholeOpenApi } from '../../scripts/open-api.ts'
import { commandsPage } from '../../scripts/reference/commands-page.ts'
import { withConfigTables } from '../../scripts/reference/configs-page.ts'
import { type Declaration, membersOf } from '../../scripts/reference/declarations.ts'
import { table, text } from '../../scripts/reference/markdown.ts'
import { PAGES } from '../../scripts/reference/pages.ts'
import { routeReferences } from '../../scripts/reference/route-references.ts'
import { SUBJECTS } from '../../src/shared/protocol/rest/texts/route-subjects.ts'
import { root } from '../harness/program.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

for (const [path, textOf] of Object.entries(PAGES))
  test(`reference: ${path} is up to date`, () => {
    assert.ok(read(path) === textOf(), `${path} is out of date; run: npm run reference`)
  })

test('reference: the page of a library has every export and member of its types', () => {
  const sources = { 'dmq-queue': 'packages/dmq-queue/src/types.ts', testing: 'src/testing/types.ts' }
  for (const [name, source] of Object.entries(sources)) {
    const page = PAGES[`docs/reference/${name}.md`]!()
    const sections = new Map(page.split(/^## /m).map(section => [section.split('\n')[0], section]))
    for (const declaration of read(source)
      .split(/^export \w+ /m)
      .slice(1)) {
      const [exported] = /\w+/.exec(declaration)!
      assert.ok(sections.has(exported), exported)
      for (const [, member] of declaration.matchAll(/^ +(?:readonly )?(\w+)\??[:(<]/gm))
        assert.match(
          sections.get(exported)!,
          new RegExp(`\\b${member}(\`|\\??[:(<])`),
          `${exported}.${member}`,
        )
    }
  }
})

test('reference: a class shows its signatures, and neither bodies nor private members', () => {
  const source =
    'class A {\n  #secret = 1\n  /** Why. */\n  readonly code: string\n\n  run(\n    a: number,\n  ): void {\n    go()\n  }\n}'
  const declaration: Declaration = { name: 'A', kind: 'class', comment: '', source, aliases: [] }
  assert.deepEqual(membersOf(declaration)?.members, [
    { comment: 'Why.', source: 'readonly code: string' },
    { comment: '', source: 'run(\n  a: number,\n): void' },
  ])
})

test('reference: the page of commands does not depend on the environment', t => {
  const { env } = process
  t.after(() => {
    process.env = env
  })
  process.env = { ...env, DMQ_BOOTSTRAP: 'http://localhost:1234' }
  assert.doesNotMatch(commandsPage(), /localhost:1234/)
})

test('reference: a missing row of the configs is written again', () => {
  const page = withConfigTables(read('docs/reference/configs.md'))
  assert.equal(withConfigTables(page.replace(/^\| `retention\.ms` .*\n/m, '')), page)
})

test('reference: text that looks like markup stays text', () => {
  assert.equal(text('<id> at 30 2 * * in `a<b>` or __x'), '\\<id> at 30 2 \\* \\* in `a<b>` or \\_\\_x')
  assert.equal(table(['a'], [['x | y\nz']]), '| a |\n|---|\n| x \\| y z |')
})

test('routes: each has a subject', () => {
  const without = routeReferences().filter(({ subject }) => subject === 'Other')
  assert.deepEqual(
    without.map(({ method, path }) => `${method} ${path}: add it to route-subjects.ts`),
    [],
  )
})

test('routes: the OpenAPI file of the package has each of them', async () => {
  const { paths } = JSON.parse(`${await wholeOpenApi()}`)
  const missing = routeReferences().filter(
    ({ method, path }) => !paths[path.replaceAll(/:(\w+)/g, '{$1}')]?.[method.toLowerCase()],
  )
  assert.deepEqual(missing, [])
})

test('routes: every field for jobs, records and topics has a description', () => {
  const subjects = ['Queues and jobs', 'Delayed, unique and repeating jobs', 'Records', 'Topics']
  for (const subject of subjects) assert.ok(SUBJECTS.includes(subject), subject)
  const missing = routeReferences()
    .filter(({ subject }) => subjects.includes(subject))
    .flatMap(({ method, path, parts }) =>
      parts.flatMap(({ title, fields }) =>
        fields
          .filter(field => field.description === '')
          .map(field => `${method} ${path}, ${title}: ${field.path}`),
      ),
    )
  assert.ok(missing.length === 0, `these fields need a description:\n${missing.join('\n')}`)
})

test('dmq-queue: its README and its reference name no page that the package lacks', () => {
  const { files } = JSON.parse(read('packages/dmq-queue/package.json'))
  const pagesIn = (path: string): string[] => [
    ...new Set(read(path).match(/(?<=\]\()[^#)]+|[\w./-]+\.md\b/g)),
  ]
  assert.deepEqual(pagesIn('packages/dmq-queue/README.md'), ['REFERENCE.md'])
  assert.ok(files.includes('REFERENCE.md'))
  assert.deepEqual(pagesIn('docs/reference/dmq-queue.md'), [])
})
