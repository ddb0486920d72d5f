// The rows of the table for the commands. Each names the queue as its application does.

import assert from 'node:assert/strict'
import { PHASES } from 'dmq-wire/rest/job-phases'
import { type Run, runDmq } from '../../harness/cli.ts'
import { hasFailed } from './calls.ts'
import { JOB_NAME, REASON, RESULT } from './drivers.ts'
import { becomes, type Cell, isGone, OTHER_WORDS, RETRIED, RETRIED_BY_FILTER, type Rows } from './table.ts'

function run({ restUrl, displayName }: Cell, command: string, ...args: string[]): Promise<Run> {
  const queue = command === 'queue list' ? [] : [displayName]
  return runDmq(restUrl, '', [...command.split(' '), ...queue, ...args, '--timeout', '120s'])
}

async function text(cell: Cell, command: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await run(cell, command, ...args)
  assert.equal(code, 0, err)
  return out
}

async function json(cell: Cell, command: string, ...args: string[]): Promise<any> {
  return JSON.parse(await text(cell, command, ...args, '--json'))
}

const idsOf = (jobs: readonly { id: string }[]): string[] => jobs.map(({ id }) => id)

export const LOOKING_COMMANDS: Rows['looking'] = {
  async 'job show tells its state'(cell) {
    const shown = await text(cell, 'job show', cell.id)
    assert.match(shown, new RegExp(`^id +${cell.id}\nname +${JOB_NAME}\nstate +${cell.phase}\\b`))
    assert.equal(shown.includes(REASON), hasFailed(cell))
  },

  async 'job list has it by its state, and by a search'(cell) {
    const { id, phase } = cell
    const { jobs, next } = await json(cell, 'job list', '--state', OTHER_WORDS[phase] ?? phase)
    assert.deepEqual([idsOf(jobs), next], [[id], null])
    const row = new RegExp(`^ID .*\n${id} .*\\b${phase} .*intro.mp4.*\n$`)
    assert.match(await text(cell, 'job list', '--search', 'intro'), row)
  },

  async 'queue list and queue describe count it in its state'(cell) {
    const { phase, displayName, library } = cell
    const [head, ...rows] = (await text(cell, 'queue list')).split('\n').map(line => line.split(/ +/))
    assert.deepEqual(
      head!.slice(2, -1),
      PHASES.map(one => one.toUpperCase()),
    )
    assert.equal(rows.find(([name]) => name === displayName)![head!.indexOf(phase.toUpperCase())], '1')
    const described = await text(cell, 'queue describe')
    assert.match(described, new RegExp(`^${phase} +1\\b`, 'm'))
    assert.doesNotMatch(described, /waiting/i)
    assert.equal(/^(attempts|backoff) /m.test(described), library !== 'BullMQ')
  },

  async 'the previews of purge, remove and retry count it'(cell) {
    const { phase } = cell
    const what = phase === 'available' ? 'available or blocked' : phase
    assert.match(await text(cell, 'queue purge', '--state', phase), new RegExp(`^1 ${what} job would be`))
    assert.equal((await json(cell, 'job remove', '--state', phase)).changed, 1)
    assert.equal(
      (await json(cell, 'job retry', '--search', 'intro', '--dry-run')).changed,
      Number(RETRIED_BY_FILTER.includes(phase)),
    )
    assert.equal((await json(cell, 'job list', '--by-reason')).count, Number(phase === 'dead'))
    await becomes(cell, cell.phase)
  },

  async 'job wait tells how it has ended, or that it has not'(cell) {
    const { out, err } = await run(cell, 'job wait', cell.id, '--wait', '0')
    const endings: Record<string, string> = {
      completed: JSON.stringify(RESULT),
      dead: `JOB_FAILED: the job has failed: ${REASON}`,
    }
    assert.ok(
      (out + err).includes(endings[cell.phase] ?? `JOB_UNFINISHED: the job is ${cell.phase}`),
      out + err,
    )
  },

  async 'job log and job events know it'(cell) {
    assert.equal((await run(cell, 'job log', cell.id)).code, 0)
    const events = await text(cell, 'job events', '--after', '0', '--no-follow')
    assert.ok(events.includes(`  added  ${cell.id}  `), events)
  },
}

export const CHANGING_COMMANDS: Rows['changing'] = {
  async 'job retry makes it available if it is scheduled, retrying or dead'(cell) {
    const isRetried = RETRIED.includes(cell.phase)
    assert.match(
      await text(cell, 'job retry', cell.id),
      isRetried ? / was / : new RegExp(`is ${cell.phase}, so there is nothing`),
    )
    await becomes(cell, isRetried ? 'available' : cell.phase)
  },

  async 'job retry of all matches does the same'(cell) {
    const isRetried = RETRIED_BY_FILTER.includes(cell.phase)
    assert.equal((await json(cell, 'job retry', '--search', 'intro')).changed, Number(isRetried))
    await becomes(cell, isRetried ? 'available' : cell.phase)
  },

  async 'job remove takes it out of all lists and counts'(cell) {
    assert.equal((await json(cell, 'job remove', cell.id)).isChanged, true)
    await isGone(cell)
  },

  async 'job remove of all matches does the same, and spares what does not match'(cell) {
    const remove = async (file: string): Promise<number> =>
      (await json(cell, 'job remove', '--state', cell.phase, '--where', `file = "${file}"`, '--yes')).changed
    assert.deepEqual([await remove('outro.mp4'), await remove('intro.mp4')], [0, 1])
    await isGone(cell)
  },

  async 'queue purge of its state drops it, and says so'(cell) {
    assert.match(await text(cell, 'queue purge', '--state', cell.phase, '--yes'), /^1 .* dropped\n$/)
    await isGone(cell)
  },

  async 'queue redrive takes it only if it is dead, and job reschedule only if it is scheduled'(cell) {
    const { phase, id } = cell
    assert.equal((await run(cell, 'job reschedule', id, '--delay', '3d')).code === 0, phase === 'scheduled')
    assert.equal((await json(cell, 'queue redrive')).reopened, Number(phase === 'dead'))
    await becomes(cell, phase === 'dead' ? 'available' : phase)
  },
}
