// A job that comes without a key gets the one that an event with its value would have in its queue. That is decided before anything
// else looks at its key: limits, barriers, and a child's fallback to the key of its parent.

import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import type { Image } from '../../../shared/metadata/image.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Path } from '../../../shared/schemas/quantities.ts'
import { keyOfValue } from '../../../shared/where/field-key.ts'
import { pathIn } from '../../../shared/where/where.ts'
import type { DueRun } from '../repeating/repeat-rules.ts'

export function changesWithKeys(image: Image, queue: string, changes: readonly Change[]): Change[] {
  const below = (all: Descendant[]): Descendant[] => all.map(job => withKey(image, job.queue, job))
  return changes.map(change => {
    const { add, attach } = change
    if (attach) return { ...change, attach: { ...attach, descendants: below(attach.descendants) } }
    if (add === undefined || add.past !== undefined) return change
    const own = withKey(image, queue, add)
    if (add.descendants) return { ...change, add: { ...own, descendants: below(add.descendants) } }
    return own === add ? change : { ...change, add: own }
  })
}

function withKey<Job extends Pick<Descendant, 'key' | 'value'>>(image: Image, queue: string, job: Job): Job {
  const path = job.key == null ? keyPathOf(image, queue) : null
  const key = path && keyOfValue(bytesOf(job.value), path)
  return key === null ? job : { ...job, key: contentOf(key) }
}

export function runsWithKeys(image: Image, queue: string, runs: readonly DueRun[]): readonly DueRun[] {
  const path = keyPathOf(image, queue)
  if (path === null) return runs
  return runs.map(({ record, ...run }) => ({
    ...run,
    record: { ...record, key: record.key ?? keyOfValue(record.value, path) },
  }))
}

/** Null: its jobs have the keys that they are given. */
function keyPathOf({ cluster }: Image, queue: string): Path | null {
  const keyBy = shareRulesOf(cluster, queue).subscription?.keyBy
  return keyBy ? pathIn(keyBy) : null
}
