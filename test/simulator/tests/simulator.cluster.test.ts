import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound, type Seed } from './sound.ts'

/** Checks that a seed always gives the same run, with and without printing its story. The corpora rest on that. */
async function isOneRun(seed: Seed): Promise<void> {
  const lines: string[] = []
  const traced = await assertSound(seed, line => void lines.push(line))
  assert.ok(lines.length > 100, `${lines.length} lines`)
  assert.equal((await assertSound(seed)).digest, traced.digest)
}

test('one seed is one run, to the last byte', () => isOneRun({ seed: 18, nodes: null }))

test('one seed of the whole system is one run', () => isOneRun({ seed: 151, nodes: null, brokers: 4 }))
