import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StatusInvariants } from '../invariants/statuses.ts'

test('the judge of events lets a dead job run only after the event waiting, also beside a purge', () => {
  const judge = new StatusInvariants(() => 0)
  const hear = (event: string): void => judge.heard({ id: 'dead', event } as never)
  judge.sending('dead', { priority: 0, delayMs: 0, attemptsMax: 1 })
  for (const event of ['added', 'waiting', 'active', 'failed']) hear(event)
  judge.purging()
  for (const event of ['active', 'added', 'failed']) assert.throws(() => hear(event), /Q17/)
  for (const event of ['waiting', 'active']) hear(event)
})
