// A job of a direct queue has no record to reopen. When its status is no longer kept, its dead letter is all that is left of it.

import { type ShareRules, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { isLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { RUN_HEADER, TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idAside } from '../../delivery/job-store/changes/set-aside.ts'
import { refusal } from '../../delivery/job-store/changes/steps.ts'
import { headerText, jobIdOf, jobNameOf, runIdIn } from '../../delivery/job-store/job-id.ts'
import { settingsIn } from '../../delivery/job-store/job-record.ts'
import { isOwnHeader } from '../../delivery/job-store/own-headers.ts'
import { statusesOf } from '../../delivery/job-store/statuses-of.ts'
import { isDirect } from '../../queues/tracked/attempt.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import { statusesNotServed } from '../faults.ts'
import type { RecordAccess } from '../record-access.ts'
import type { DeadJob } from './dead-ids.ts'
import { SKEW_MS } from './dead-jobs.ts'
import { deathTimeOf, isOfFlow } from './letter.ts'

export type WholeLetter = DeadJob & { readonly key: Buffer | null; readonly value: Buffer | null }

/** True if the job of a dead letter comes back as a new status. That of a plain job is a record, which only its share group would hand out. */
export function isAddedAgain({ broker }: RecordAccess, queue: string, { letter }: DeadJob): boolean {
  return isDirect(letter) || shareRulesOf(broker.clusterView.image.cluster, queue).isDirect
}

/** Resolves with a dead letter that has its job; null: nothing has. A job that has died on the topic may still lie there. */
export async function wholeLetter(access: RecordAccess, dead: WholeLetter): Promise<WholeLetter | null> {
  const { letter } = dead
  if (letter.omitted === null || isOfFlow(dead)) return dead
  const { topic, partition, offset } = letter
  if (isDirect(letter) || access.broker.clusterView.image.topic(topic)?.id !== letter.topicId) return null
  const [range] = await rangesFrom(access.client, topic, [partition], { kind: 'earliest' })
  if (offset < range!.start || offset >= range!.end) return null
  const reader = new TopicReader(access.client, topic, [{ partition, start: offset, end: offset + 1 }])
  const [record] = (await Array.fromAsync(reader.read())).flat()
  // A later one has taken its offset after a cut.
  return record === undefined || record.timestamp > deathTimeOf(letter) + SKEW_MS
    ? null
    : { ...record, letter }
}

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
  const given = jobIdOf(all, letter)
  const id = given.length > TRACKED_LIMITS.idLength ? idAside(given, letter) : given
  const job = { id, key: contentOf(key), value: contentOf(value), headers }
  const text = (name: string): string => headerText(all, name) ?? ''
  const own = {
    ...settingsIn(text(RUN_HEADER), { rules }),
    past: { attempts: 0, starts: 0, runId: runIdIn(all, letter) },
  }
  return { add: { ...job, ...own, ...(name !== null && { name }), replaces: ['completed', 'failed'] } }
}
