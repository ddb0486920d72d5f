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

test('it refuses a job that begins before a more urgent and earlier one, unless one transaction begins both', () => {
  const check = (cursorOfUrgent: string): void => {
    let now = 0
    const judge = new StatusInvariants(() => ++now)
    for (const [priority, id] of ['urgent', 'other'].entries()) {
      judge.sending(id, { priority, delayMs: 0, attemptsMax: 1 })
      judge.added(id)
      for (const event of ['added', 'active'])
        judge.heard({ id, event, cursor: id === 'urgent' ? cursorOfUrgent : '7-0' } as never)
    }
    judge.checkOrder()
  }
  check('7-1')
  assert.throws(() => check('8-0'), /Q16/)
})
