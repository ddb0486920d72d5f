import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ALL_FEATURES, featuresOf, pairsOf } from '../features.ts'
import { type Options, readOptions } from '../runner/options.ts'
import { Totals } from '../runner/totals.ts'

function read(...args: string[]): Options {
  const options = readOptions(args)
  assert(!('wrong' in options), JSON.stringify(options))
  return options
}

test('one seed is one run, minutes are as many as fit, and otherwise there are a hundred', () => {
  assert.equal(read('--seed', '0').seeds, 1)
  assert.equal(read('--seed', '7', '--seeds', '3').seeds, 3)
  assert.equal(read('--minutes', '0.5').seeds, Number.POSITIVE_INFINITY)
  assert.equal(read().seeds, 100)
})

test('what is no number between the bounds is refused, and says what was given', () => {
  for (const text of ['', ' ', 'x', '-1', '1.5', 'Infinity'])
    for (const option of ['seed', 'seeds', 'nodes', 'brokers', 'workers']) {
      const options = readOptions([`--${option}=${text}`])
      assert('wrong' in options && options.wrong.includes(`--${option} is "${text}"`), `--${option}=${text}`)
    }
})

test('clients want enough storage nodes for three replicas', () => {
  assert.deepEqual(read('--brokers', '3', '--clients').forced, ['clients'])
  for (const args of [['--clients'], ['--clients', '--brokers', '2']]) assert('wrong' in readOptions(args))
})

test('a seed draws among all features unless --draw limits them, and a flag forces one', () => {
  const drawn = (...args: string[]) =>
    Array.from({ length: 200 }, (_, seed) => featuresOf(seed, read('--brokers', '4', ...args)))
  assert.deepEqual(new Set(drawn().flatMap(pairsOf)), new Set(pairsOf(ALL_FEATURES)))
  assert.ok(drawn().some(features => features.length === 0))
  assert.deepEqual(new Set(drawn('--shares', '--draw', 'none').map(String)), new Set(['clients,shares']))
  assert.deepEqual(
    new Set(drawn('--tiers', '--draw', 'hosts').map(String)),
    new Set(['tiers', 'hosts,tiers']),
  )
  assert.match(
    JSON.stringify(readOptions(['--brokers', '4', '--draw', 'tier'])),
    /--draw names tier; expected/,
  )
})

test('a batch fails if two features have never met', () => {
  const totals = new Totals({ brokers: 4, joins: false, forced: [], allowed: ['hosts', 'tiers'] })
  const add = (...features: string[]) =>
    totals.add({ failure: null, steps: 1, virtualMs: 1, counts: {}, features } as never)
  for (let i = 0; i < 200; i++) add(i % 2 === 0 ? 'hosts' : 'tiers')
  assert.deepEqual([totals.ok, totals.missing], [false, ['hosts+tiers']])
  add('hosts', 'tiers')
  assert.deepEqual([totals.ok, totals.pairs], [true, { 'hosts+tiers': 1 }])
})
