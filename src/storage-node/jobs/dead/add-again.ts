// A job of a direct queue has no record to reopen. When its status is no longer kept, its dead letter is all that is left of it.

import { firstCharacters } from '../../../shared/base/characters.ts'
import { type ShareRules, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { isLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { RUN_HEADER, TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idAside } from '../../delivery/job-store/changes/set-aside.ts'
import { refusal } from '../../delivery/job-store/changes/steps.ts'
import { headerText, jobIdOf, jobNameOf } from '../../delivery/job-store/job-id.ts'
import { settingsIn } from '../../delivery/job-store/job-record.ts'
import { isOwnHeader } from '../../delivery/job-store/own-headers.ts'
import { statusesOf } from '../../delivery/job-store/statuses-of.ts'
import { statusesNotServed } from '../faults.ts'
import type { RecordAccess } from '../record-access.ts'
import type { DeadJob } from './dead-ids.ts'
import { isOfFlow } from './letter.ts'

export type WholeLetter = DeadJob & { readonly key: Buffer | null; readonly value: Buffer | null }

/** Adds the jobs of dead letters. Resolves with a result for each. A `duplicateOf`: an unfinished job has its id. */
export async function addAgain(
  { broker, jobs }: RecordAccess,
  queue: string,
  all: readonly WholeLetter[],
): Promise<ChangeResult[]> {
  const schedule = statusesOf(broker.clusterView.image, queue)
  const rules = shareRulesOf(broker.clusterView.image.cluster, queue)
  const results: ChangeResult[] = []
  while (results.length < all.length) {
    if (schedule === null)
      return all.map(() => ({ error: { code: 'UNKNOWN_TOPIC', message: `${queue} has no schedule` } }))
    const changes = all.slice(results.length).map(one => changeOf(one, rules))
    const client = { id: jobs.tracked.newCall(), request: 1 }
    const changed = await jobs.tracked.change(schedule, queue, { changes, client })
    if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
    for (const result of changed.results) results.push(explained(result))
  }
  return results
}

function explained(result: ChangeResult): ChangeResult {
  if (result.error?.code === 'JOB_ID_TAKEN') return { duplicateOf: 'id' }
  if (result.error?.code !== 'UNKNOWN_JOB') return result
  return refusal(
    'UNKNOWN_JOB',
    'this job belongs to a flow that is no longer kept, and cannot run without it. Send the flow again',
  )
}

function changeOf({ letter, key, value, headers: all }: WholeLetter, rules: ShareRules): Change {
  if (isOfFlow({ headers: all }))
    return { move: { id: idAside(jobIdOf(all, letter), letter), from: ['failed'], resets: ['attempts'] } }
  const name = jobNameOf(all)
  const headers = all
    .filter(header => !isLetterHeader(header) && !isOwnHeader(header.name))
    .map(({ name, value }) => ({ name, value: contentOf(value) }))
  const job = { id: jobIdOf(all, letter), key: contentOf(key), value: contentOf(value), headers }
  const text = (name: string): string => headerText(all, name) ?? ''
  const runId = firstCharacters(text(SCHEDULE_HEADERS.runId), TRACKED_LIMITS.runIdLength)
  const own = {
    ...settingsIn(text(RUN_HEADER), { rules }),
    ...(runId !== '' && { past: { attempts: 0, starts: 0, runId } }),
  }
  return { add: { ...job, ...own, ...(name !== null && { name }), replaces: ['completed', 'failed'] } }
}
