import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CopyFlags } from '../../../../src/clients/cli/commands/copy.ts'
import { brokersIn, mistakeIn } from '../../../../src/clients/cli/copy/copy-line.ts'

const GOOD = {
  from: 'kafka://old:9092',
  to: 'https://new:9091',
  topic: [],
  group: [],
  shareGroup: [],
  rename: [],
  config: [],
  timeout: 1,
}
const mistakeWith = (flags: object) => mistakeIn({ ...GOOD, ...flags } as CopyFlags)

test('a copy leads from a cluster or a folder to a cluster or a folder', () => {
  for (const flags of [
    { follow: true },
    { to: '/backup/prod', keep: 1 },
    { from: 'backup' },
    { from: 'backup', to: undefined, verify: true },
  ])
    assert.equal(mistakeWith(flags), null)
  assert.deepEqual(brokersIn('kafka://a:1, [::1]:2,kafka://c:3'), [
    { host: 'a', port: 1 },
    { host: '::1', port: 2 },
    { host: 'c', port: 3 },
  ])
})

test('each mistake in the command line of a copy is named', () => {
  const mistakes: [object, RegExp][] = [
    [{ from: 'old:9092' }, /^--from is old:9092; expected a folder, s3:\S+ or the Kafka port/],
    [{ from: 'kafka://old' }, /^--from is kafka:\/\/old; expected/],
    [{ from: 'backup', follow: true }, /^--follow needs a cluster/],
    [{ to: undefined, verify: true }, /^--verify reads a backup/],
    [{ to: undefined }, /^where to\?/],
    [{ to: 'kafka://new:9092' }, /^--to is kafka:\/\/new:9092; expected a folder, s3:\S+ or metadata nodes/],
    [{ keep: 1 }, /^--keep is for a folder/],
    [{ config: [['cleanup.policy', 'compcat']] }, /^--config: .*compcat/],
    [{ rename: Object.entries({ a: 'c', b: 'c' }) }, /^--rename gives two topics the same name/],
  ]
  for (const [flags, message] of mistakes) assert.match(mistakeWith(flags) ?? '', message)
})

test('a password in an address is refused, and not printed', () => {
  for (const flags of [{ from: 'kafka://me:secret@old:9092' }, { to: 'https://me:secret@new:9091' }]) {
    assert.match(mistakeWith(flags) ?? '', /takes no login/)
    assert.doesNotMatch(mistakeWith(flags)!, /secret/)
  }
})
