import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MUTATIONS } from '../mutations/all.ts'
import { firstFailureIn } from '../mutations/named-test.ts'
import { HELP, readOptions } from '../mutations/options.ts'
import { hasEscaped, jsonOf, lineOf, summaryOf, tablesOf } from '../mutations/outcome.ts'
import { bySeeds } from '../mutations/seeds.ts'

const edits = [] as const
const caught = { mutation: { id: 'a bug', bugClass: 'T1', edits }, caught: 'I3', seeds: 4, seconds: 1 }
const escaped = { mutation: { id: 'a mole', bugClass: 'T2', edits }, caught: null, seeds: 300, seconds: 9 }
const byTest = {
  mutation: { id: 'a gap', bugClass: 'T3', edits, foundBy: 'test/gap.test.ts' },
  caught: 'gaps are closed',
  seeds: null,
  seconds: 2,
}
const escapedTest = { ...byTest, caught: null }
const ofSystem = { ...caught, mutation: { ...caught.mutation, id: 'a leak', bugClass: 'SYS', brokers: 4 } }

function chosen(...args: string[]): string[] {
  const options = readOptions(args, MUTATIONS)
  assert(!('wrong' in options), JSON.stringify(options))
  return options.chosen.map(({ id }) => id)
}

test('a part chooses the bugs whose case or name contain it; no part chooses all, in their order', () => {
  assert.deepEqual(
    chosen(),
    MUTATIONS.map(({ id }) => id),
  )
  assert.deepEqual(chosen('the later last term wins'), ['the later last term wins, whatever the length'])
  const two = chosen('T27 ', 'T26 ')
  assert.deepEqual(
    two,
    MUTATIONS.filter(({ bugClass }) => ['T26', 'T27'].includes(bugClass)).map(({ id }) => id),
  )
})

test('--by-test chooses the bugs that name a file of tests', () => {
  assert.deepEqual(
    chosen('--by-test'),
    MUTATIONS.filter(({ foundBy }) => foundBy !== undefined).map(({ id }) => id),
  )
})

test('a part that no bug has is an error, also beside one that some have', () => {
  for (const args of [['nonsense'], ['T26', 'nonsense']]) {
    const options = readOptions(args, MUTATIONS)
    assert('wrong' in options)
    assert.match(options.wrong, /^no planted bug has "nonsense" in its case and name/)
  }
})

test('an option that there is not, and two forms at once, are errors', () => {
  for (const args of [['--tabel'], ['--table', '--json']])
    assert('wrong' in readOptions(args, MUTATIONS), args.join(' '))
})

test('the help names every option', () => {
  for (const option of ['--by-test', '--table', '--json', '--help']) assert(HELP.includes(option))
})

test('the bugs of the whole system have a table of their own', () => {
  const head = '| planted | case | caught by | seeds |\n|---|---|---|---|\n'
  assert.equal(
    tablesOf([caught, byTest, escapedTest, escaped, ofSystem], 300),
    `${head}| a bug | T1 | I3 | 4 |\n| a gap | T3 | \`test/gap.test.ts\` | |\n| a gap | T3 | not by \`test/gap.test.ts\` | |\n| a mole | T2 | not within 300 seeds | |\n\n${head}| a leak | SYS | I3 | 4 |\n`,
  )
})

test('a bug has escaped if its seeds or its named test have passed', () => {
  const all = [caught, byTest, escaped, escapedTest]
  assert.deepEqual(all.map(hasEscaped), [false, false, true, true])
  assert.equal(summaryOf(all), '2 of 4 planted bugs were caught, 1 of them by a test')
  assert.match(lineOf(escaped), /ESCAPED 300 seeds/)
  assert.match(lineOf(byTest), /test +test\/gap\.test\.ts: gaps are closed/)
  assert.match(lineOf(escapedTest), /ESCAPED test\/gap\.test\.ts/)
  const { escaped: count, planted } = JSON.parse(jsonOf(all, 300))
  assert.equal(count, 2)
  assert.deepEqual(planted[0], {
    name: 'a bug',
    case: 'T1',
    caughtBy: 'I3',
    seeds: 4,
    seconds: 1,
    foundBy: null,
  })
  assert.deepEqual([planted[1].seeds, planted[1].foundBy], [null, 'test/gap.test.ts'])
})

test('a seed catches a bug only if it is sound without it', () => {
  const failed = { seed: 7, invariant: 'Q18' }
  assert.deepEqual(
    bySeeds(failed, () => null),
    { caught: 'Q18', seeds: 7 },
  )
  const falsely = { ...caught, ...bySeeds(failed, seed => ({ seed, invariant: 'Q6' })) }
  assert.equal(hasEscaped(falsely), true)
  assert.equal(summaryOf([falsely]), '0 of 1 planted bugs were caught')
  assert.match(lineOf(falsely), /FALSE CATCH: seed 7 violates Q6 without the bug/)
  assert.match(tablesOf([falsely], 300), /\| not known: seed 7 violates Q6 without the bug \|/)
  assert.deepEqual(JSON.parse(jsonOf([falsely], 300)).planted[0].unsound, { seed: 7, invariant: 'Q6' })
})

test('a named test catches a bug by a test that fails, and not by a file that cannot be loaded', () => {
  const file = 'test/gap.test.ts'
  assert.equal(firstFailureIn('ok 1 - first\n    not ok 1 - inner\nnot ok 2 - suite\n', file), 'inner')
  assert.equal(firstFailureIn('ok 1 - first\n', file), null)
  for (const name of [file, `/copy/${file}`]) assert.equal(firstFailureIn(`not ok 1 - ${name}\n`, file), null)
})
