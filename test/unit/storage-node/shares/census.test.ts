import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { type Job, NEW_JOB } from '../../../../src/storage-node/shares/job.ts'
import { JobTally } from '../../../../src/storage-node/shares/job-tally.ts'
import { NO_PROGRESS, ShareState } from '../../../../src/storage-node/shares/share-state.ts'

const NOW = 1_000

/** Returns the standings of jobs at the offsets 0, 1, …, all with one key. */
function standingsOf(jobs: readonly Partial<Job>[], order: string, logStart = 0): string[] {
  const state = new ShareState({
    progress: { ...NO_PROGRESS, nextOffset: jobs.length },
    ranges: jobs.map((job, first) => ({
      first,
      count: 1,
      job: { ...NEW_JOB, owner: {}, ...job } as Job,
      key: 7,
    })),
  })
  const tally = JobTally.at(state, {
    rules: shareRulesFrom({ 'dmq.share.order': order }),
    now: NOW,
    logStart,
  })
  return jobs.map((_, offset) => tally.standingOf(offset))
}

test('census: a lock or a backoff that is over counts as available, and after the last attempt as dying', () => {
  const jobs: Partial<Job>[] = [
    { state: 'acquired', deliveryCount: 5, lockExpiresAt: NOW + 1 },
    { state: 'acquired', deliveryCount: 4, lockExpiresAt: NOW },
    { state: 'acquired', deliveryCount: 5, lockExpiresAt: NOW },
    { deliveryCount: 1, dueAt: NOW + 1 },
    { deliveryCount: 1, dueAt: NOW },
  ]
  assert.deepEqual(standingsOf(jobs, 'none'), ['running', 'available', 'dying', 'waiting', 'available'])
})

test('census: a running job heads its key, also before an earlier one that was redriven', () => {
  const jobs: Partial<Job>[] = [{}, { state: 'acquired', lockExpiresAt: NOW + 1 }, {}]
  assert.deepEqual(standingsOf(jobs, 'key'), ['blocked', 'running', 'blocked'])
})

test('census: a job in a backoff is not blocked, also behind an earlier one with its key', () => {
  const jobs: Partial<Job>[] = [{}, { deliveryCount: 1, dueAt: NOW + 1 }, {}]
  assert.deepEqual(standingsOf(jobs, 'key'), ['available', 'waiting', 'blocked'])
})

test('census: dead and deleted jobs block no other', () => {
  assert.deepEqual(standingsOf([{}, { state: 'dead' }, {}, {}], 'key', 1), [
    'deleted',
    'dying',
    'available',
    'blocked',
  ])
})
