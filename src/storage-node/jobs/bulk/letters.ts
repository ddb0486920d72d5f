// The stage for the dead jobs on a topic that have a dead letter.

import { redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Redriven } from '../../../shared/protocol/rest/letter-schemas.ts'
import { searchDead } from '../dead/dead-jobs.ts'
import { letterIn, letterTestOf } from '../dead/letter.ts'
import { LetterStatuses } from '../dead/letter-statuses.ts'
import { countOthersIn } from '../dead/own-letters.ts'
import { Redrive } from '../dead/redrive.ts'
import type { DeadLetter } from '../source.ts'
import { type Bulk, count, PAGE, type Stage } from './bulk.ts'

export const changeLetters: Stage = async bulk => {
  const { action, phases, dropsRanges, isDryRun, topics } = bulk
  if (!phases.includes('dead') || topics.isDirect) return true
  if (dropsRanges) return dropAll(bulk)
  if (topics.letters === null) return true
  return action === 'retry' && !isDryRun
    ? redriveSome(bulk, topics.letters)
    : removeSome(bulk, topics.letters)
}

async function dropAll(bulk: Bulk): Promise<true> {
  const { access, topics, sources } = bulk
  const { queues } = access.jobs
  // No status has named these: they are plain, or theirs has gone with the history, or with a purge that has failed halfway.
  const { partitions, dyingJobs = [] } = await sources.topic.count()
  // Dead letters can be purged while a partition of the queue has no leader.
  const names = new Set(dyingJobs.map(({ topic, partition }) => `${partition} ${topic}`))
  const concerned = partitions.filter(({ topic, partition }) => names.has(`${partition} ${topic}`))
  count(bulk, 'dead', await queues.drop(topics.queue, 'dying', concerned))
  const { letters } = topics
  if (letters === null) return true
  const ofOthers = await sources.letters.countOfOthers()
  const dropped = await queues.redrives.run(() => queues.dropAll(redriveGroupOf(topics.queue), letters.name))
  let own = dropped.reduce((sum, { lag }) => sum + lag, 0)
  if (ofOthers !== null) {
    // The jobs of the other queues have gone on dying since they were counted.
    const since = dropped.map(({ partition, end }) => ({
      partition,
      start: ofOthers.ends[partition] ?? 0,
      end: end ?? 0,
    }))
    own -= ofOthers.count + (await countOthersIn(access, topics.queue, letters.name, since))
  }
  count(bulk, 'dead', own)
  return true
}

/** It searches from the newest back and locks nothing, so any number of these can run beside each other. */
async function removeSome(bulk: Bulk, letters: Topic): Promise<boolean> {
  const { access, topics, sources, test, isDryRun, cursor } = bulk
  const { queue } = topics
  const search = await searchDead(access, {
    queue,
    letterTopic: letters.name,
    isWanted: letterTestOf(test),
    before: cursor.after,
  })
  const found: DeadLetter[] = []
  for await (const record of search.read())
    if (found.push({ ...record, letter: letterIn(queue, record.headers)! }) === PAGE.jobs) break
  const statuses = new LetterStatuses(access, queue)
  const { failed, outdated } = await statuses.judge(found)
  if (!isDryRun && found.length > 0) {
    // Left behind by a request that ends halfway, a dead letter would bring its job back.
    await sources.letters.drop({ letters: found })
    await statuses.change([...failed.values()], 'remove')
  }
  // A crash may have written two dead letters for one death.
  const deaths = found
    .filter(one => !outdated.has(one))
    .map(({ letter, offset }) => `${letter.topic} ${letter.death ?? offset}`)
  count(bulk, 'dead', new Set(deaths).size)
  if (search.next !== null) cursor.after = search.next
  return search.next === null
}

async function redriveSome(bulk: Bulk, letters: Topic): Promise<boolean> {
  const { access, topics, filter, append, cursor, done } = bulk
  const asked = {
    letterTopic: letters.name,
    topics: topics.topics.map(({ name }) => name),
    ...(filter && { filter }),
    ...(append && { append }),
    ...(cursor.redrive && { next: cursor.redrive }),
  }
  const step: Redriven = await access.jobs.queues.redrives.run(() =>
    new Redrive(access, topics.queue, asked).step(),
  )
  count(bulk, 'dead', step.reopened + step.appended)
  const { deleted = 0, unusable = 0, idTaken = 0 } = done.staysDead ?? {}
  done.staysDead = {
    deleted: deleted + step.deleted,
    unusable: unusable + step.unusable,
    idTaken: idTaken + (step.idTaken ?? 0),
    stalled: step.stalled,
  }
  if (step.next !== null) cursor.redrive = step.next
  return step.next === null
}
