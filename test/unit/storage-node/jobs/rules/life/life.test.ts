import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { AssertionError } from '../../../../../../src/shared/base/assert.ts'
import { shareRulesFrom } from '../../../../../../src/shared/metadata/share-config.ts'
import { advance, type Command } from '../../../../../../src/storage-node/jobs/rules/life.ts'
import type { Status } from '../../../../../../src/storage-node/jobs/rules/status.ts'
import { Scenario } from './play.ts'

/** Returns the text with the outcome that each of its commands has now. */
function replayed(text: string): string {
  const scenario = new Scenario()
  return text
    .split('\n')
    .filter(line => !line.startsWith('  '))
    .flatMap(line =>
      line.startsWith('> ') ? [line, ...scenario.play(line.slice(2)).map(one => `  ${one}`)] : line,
    )
    .join('\n')
}

for (const name of readdirSync(import.meta.dirname).filter(name => name.endsWith('.txt')))
  test(`the life of a job: ${name}`, () => {
    const file = join(import.meta.dirname, name)
    const text = readFileSync(file, 'utf8')
    if (process.env.DMQ_TEST_REWRITE === '1') writeFileSync(file, replayed(text))
    else assert.equal(replayed(text), text)
  })

test('a command that the state of its job does not allow is a fault of the caller', () => {
  const moment = { now: 0, sequence: 1, run: 'run.1', rules: shareRulesFrom({}) }
  const claim = { partition: 0, offset: 7, stateEpoch: 0, lock: 1, deliveryCount: 1 }
  const end = { type: 'end', outcome: 'completed' } as const
  const wrong: [object, Command][] = [
    [{ list: 'completed', claim }, end],
    [{ list: 'ready' }, end],
    [{ list: 'ready' }, { type: 'promote' }],
  ]
  for (const [status, command] of wrong)
    assert.throws(() => advance(status as Status, command, moment), AssertionError)
})
