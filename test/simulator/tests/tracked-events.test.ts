import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TrackedInvariants } from '../invariants/tracked.ts'

/** Sends a job that dies. Returns a function that tells the judge of a further event. */
function deadJob(judge: TrackedInvariants, id: string): (event: string) => void {
  const hear = (event: string): void => judge.heard({ id, event } as never)
  judge.sending(id, { priority: 0, isDelayed: false, attemptsMax: 1 })
  for (const event of ['added', 'waiting', 'active', 'failed']) hear(event)
  return hear
}

test('the judge of events lets a dead job run without the event waiting only if a purge of dead jobs may have met it', () => {
  const judge = new TrackedInvariants(() => 0)
  const before = deadJob(judge, 'before')
  judge.purging(false)
  for (const event of ['active', 'added']) assert.throws(() => before(event), /Q17/)

  const ended = judge.purging(true)
  const during = deadJob(judge, 'during')
  ended()
  const after = deadJob(judge, 'after')
  assert.throws(() => before('failed'), /Q17/)
  assert.throws(() => after('active'), /Q17/)
  before('active')
  during('added')
  assert.throws(() => during('added'), /Q17/)
})
