// The rows of the table for the calls of dmq-queue.

import assert from 'node:assert/strict'
import { PHASES } from 'dmq-wire/rest/job-phases'
import type { JobFilter } from '../../../packages/dmq-queue/src/index.ts'
import { failureOf } from '../scene.ts'
import { DELAY_MS, JOB_NAME, PROGRESS, REASON, RESULT } from './drivers.ts'
import { becomes, type Cell, isGone, OTHER_WORDS, RETRIED, type Rows, VALUE } from './table.ts'

export function hasFailed({ phase }: Cell): boolean {
  return phase === 'retrying' || phase === 'dead'
}

async function timesListed({ queue, id }: Cell, filter: JobFilter): Promise<number> {
  return (await queue.jobs(filter)).filter(job => job.id === id).length
}

export const LOOKING_CALLS: Rows['looking'] = {
  async 'job() tells its phase, and what its status remembers'(cell) {
    const { queue, id, phase } = cell
    const job = (await queue.job(id))!
    assert.deepEqual(
      [job.id, job.phase, job.value, job.reason],
      [id, phase, VALUE, hasFailed(cell) ? REASON : null],
    )
    const hasRun = hasFailed(cell) || phase === 'running' || phase === 'completed'
    const remembered = [
      JOB_NAME,
      0,
      hasRun ? PROGRESS : null,
      phase === 'completed' ? RESULT : null,
      hasFailed(cell) ? [REASON] : [],
    ]
    assert.deepEqual(
      [job.name, job.priority, job.progress, job.result, job.failures?.map(({ reason }) => reason)],
      remembered,
    )
  },

  async 'jobs() has it in its state and in no other, as job() tells it'(cell) {
    const { queue, id, phase } = cell
    assert.deepEqual(await queue.jobs({ state: phase }), [await queue.job(id)])
    for (const state of ['delayed', 'active', 'failed'] as const)
      assert.equal(await timesListed(cell, { state }), Number(OTHER_WORDS[phase] === state), state)
    assert.equal(await timesListed(cell, {}), Number(phase !== 'completed' && phase !== 'dead'))
  },

  async 'jobs() finds it by its id, value, name and reason'(cell) {
    const { id, phase } = cell
    const cases: [JobFilter, number][] = [
      [{ search: id }, 1],
      [{ search: 'intro' }, 1],
      [{ search: 'outro' }, 0],
      [{ where: 'file = "intro.mp4"' }, 1],
      [{ name: JOB_NAME }, 1],
      [{ reason: 'crashed' }, Number(hasFailed(cell))],
    ]
    for (const [filter, times] of cases)
      assert.equal(await timesListed(cell, { state: phase, ...filter }), times, JSON.stringify(filter))
  },

  async 'counts() has it once'({ queue, phase }) {
    const counts = await queue.counts()
    const expected: Record<string, number> = { [phase]: 1, ...(phase === 'blocked' && { running: 1 }) }
    assert.deepEqual(
      PHASES.map(one => counts[one]),
      PHASES.map(one => expected[one] ?? 0),
    )
  },

  async 'result() tells how it has ended, or waits'({ queue, id, phase }) {
    if (phase === 'completed') assert.deepEqual(await queue.result(id), RESULT)
    else if (phase === 'dead') assert.equal((await failureOf(queue.result(id))).code, 'JOB_FAILED')
    else
      assert.equal((await failureOf(queue.result(id, { signal: AbortSignal.timeout(50) }))).code, 'ABORTED')
  },
}

export const CHANGING_CALLS: Rows['changing'] = {
  async 'retry() makes it available if it is scheduled, retrying or dead'(cell) {
    const isRetried = RETRIED.includes(cell.phase)
    assert.equal(await cell.queue.retry(cell.id), isRetried)
    await becomes(cell, isRetried ? 'available' : cell.phase)
  },

  async 'remove() takes it out of all lists and counts'(cell) {
    assert.equal(await cell.queue.remove(cell.id), true)
    await isGone(cell)
  },

  async 'purge() of its state drops it, and purges of the others do not'(cell) {
    const { queue, phase } = cell
    const isSpared = (state: string): boolean =>
      state !== phase && !(phase === 'blocked' && (state === 'available' || state === 'running'))
    for (const state of PHASES.filter(isSpared)) assert.equal(await queue.purge({ state }), 0, state)
    await becomes(cell, phase)
    assert.equal(await queue.purge({ state: phase }), 1)
    await isGone(cell)
  },

  async 'reschedule() and cancel() find it only while it is scheduled'(cell) {
    const { queue, id, phase } = cell
    const dueAt = await queue.reschedule(id, { delayMs: 2 * DELAY_MS })
    assert.equal(dueAt?.getTime() ?? null, phase === 'scheduled' ? (await queue.job(id))!.dueAt : null)
    await queue.cancel(id)
    await (phase === 'scheduled' ? isGone(cell) : becomes(cell, phase))
  },
}
