import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import { ACTIONS, canTake } from '../../../../src/clients/console/pages/queues/jobs/actions.ts'

test('no action is offered for a scheduled job whose id is not shown', () => {
  const verbsFor = (id: string | null): string[] => {
    const job = { id, phase: 'scheduled', offset: null, status: { id: id ?? '' } } as FoundJob
    return ACTIONS.filter(one => canTake(one, job, { onQueue: true, onSchedule: true })).map(
      ({ verb }) => verb,
    )
  }
  assert.deepEqual([verbsFor('a'), verbsFor(null)], [['Run now', 'Remove'], []])
})
