import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { CORPUS } from '../simulator/corpus.ts'
import { MUTATIONS } from '../simulator/mutations/all.ts'

// The pages say which test proves which rule. If a test is renamed or deleted, the page must name another.

/** Tables of cases. A case has the letter of its table and a number from 1 on. */
const TABLES = [
  { page: 'docs/raft.md', prefix: 'T', count: 40 },
  { page: 'docs/testing.md', prefix: 'T-', count: 25 },
  { page: 'docs/kafka.md', prefix: 'W', count: 62 },
  { page: 'docs/records.md', prefix: 'P', count: 20 },
  { page: 'docs/records.md', prefix: 'L', count: 72 },
] as const

const root = join(import.meta.dirname, '..')
const textOf = (page: string): string => readFileSync(join(root, page), 'utf8')
const plain = (text: string): string => text.replaceAll('’', "'").toLowerCase()
const tests = globSync(['test/**/*.test.ts', 'examples/*/*.test.{js,mjs,ts}'], { cwd: root }).flatMap(file =>
  [...readFileSync(join(root, file), 'utf8').matchAll(/\b(?:test|describe)\(\s*(['`])(.*?)\1,/gs)].map(
    ([, , title]) => ({ file, title: plain(title!) }),
  ),
)

type Case = { readonly number: string; readonly claim: string; readonly files: readonly string[] }

/** Reads a table of cases: names of tests between semicolons, then their files. Dots stand for omitted words, brackets hold remarks. */
function cases({ page, prefix }: (typeof TABLES)[number]): Case[] {
  const one = `${prefix}\\d+`
  const rows = [
    ...textOf(page).matchAll(new RegExp(`^\\| (${one}(?:, ${one})*) \\| (.*) \\| (.*)\\|$`, 'gm')),
  ]
  return rows.flatMap(([, numbers, claims, names]) => {
    const files = names!.split(/[,;]/).map(name => name.replaceAll('`', '').trim())
    return claims!
      .split(';')
      .flatMap(claim => numbers!.split(', ').map(number => ({ number, claim: claim.trim(), files })))
  })
}

/** Returns the name that does not exist; null if all exist, or if the page says why there is no test. */
function missing({ claim, files }: Case): string | null {
  const [kind, names] = claim.split(/^(golden|planted:|cannot be:|not yet:) /).filter(part => part !== '')
  if (kind === 'golden') return names!.split(', ').find(name => !isScript(name)) ?? null
  if (kind === 'planted:')
    return names!.split(', ').find(name => !MUTATIONS.some(({ id }) => id === name)) ?? null
  if (kind === 'cannot be:' || kind === 'not yet:') return null

  const parts = plain(claim.replace(/ ?\([^)]*\)/g, ''))
    .split('...')
    .map(part => part.trim())

  // A claim of dots and remarks alone would match every title.
  if (parts.every(part => part === '')) return `a name: "${claim}"`
  const found = tests.filter(({ title }) => parts.every(part => title.includes(part)))
  if (found.some(({ file }) => files.some(name => isNamed(file, name)))) return null
  return found.length === 0 ? claim : `${claim} (it is in ${found[0]!.file})`
}

/** True if a page means this file by `name`: the end of its path, or a folder that it is in. */
function isNamed(file: string, name: string): boolean {
  const path = `/${file}`
  const endings = ['.test.ts', '.long.test.ts']
  return path.includes(`/${name}/`) || endings.some(ending => path.endsWith(`/${name}${ending}`))
}

function isScript(name: string): boolean {
  const file = `${name.replaceAll('`', '')}.txt`
  return ['raft', 'groups'].some(room => existsSync(join(root, 'test/unit', room, 'golden', file)))
}

for (const table of TABLES) {
  const { page, prefix, count } = table

  test(`all cases from ${prefix}1 to ${prefix}${count} have a proof in ${page}`, () => {
    const listed = new Set(cases(table).map(({ number }) => number))
    const all = Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`)
    assert.deepEqual([...listed].toSorted(), all.toSorted())
  })

  test(`every proof that ${page} names for ${prefix}1 to ${prefix}${count} is there`, () => {
    const absent = cases(table).flatMap(one => {
      const what = missing(one)
      return what === null ? [] : [`${one.number}: ${what}`]
    })
    assert.deepEqual(absent, [])
  })
}

test('the table of planted bugs in docs/raft.md has each of them, and no other', () => {
  const [, table] = textOf('docs/raft.md').split('\n### Planted bugs\n')
  const listed = [...table!.matchAll(/^\| ([^|]+) \| [TI]\d+ \| .*\|$/gm)].map(([, name]) => name!)
  const planted = MUTATIONS.filter(({ brokers }) => brokers === undefined).map(({ id }) => id)
  assert.deepEqual(listed.toSorted(), planted.toSorted())
})

test('no seed is in the corpus twice', () => {
  const seeds = CORPUS.map(({ seed, nodes }) => `${seed}/${nodes}`)
  assert.equal(new Set(seeds).size, seeds.length)
})
