import assert from 'node:assert/strict'
import { test } from 'node:test'
import { displayNameOf, escapedDisplayName } from 'dmq-wire/base/bullmq-names'
import { queueNameOf } from '../../../../../packages/dmq-bullmq/src/names.ts'

test('a queue of BullMQ is shown and found by its name, with its prefix unless that is the usual one', () => {
  for (const name of ['mail', '{video}', 'größe ✓', '_x7b', 'a--b', '-', 'dlq.x', 'x.scheduled', '100%'])
    for (const prefix of ['bull', '{app}', 'a:b', '']) {
      const shown = prefix === 'bull' ? name : `${prefix}:${name}`
      assert.equal(displayNameOf(queueNameOf(name, prefix)), shown)
      assert.equal(escapedDisplayName(shown), queueNameOf(name, prefix))
    }
})

test('a name that no escaping has made stays as it is', () => {
  for (const name of ['_xff', '_x61', 'a--b--c', queueNameOf('{'.repeat(100))])
    assert.equal(displayNameOf(name), name)
})
