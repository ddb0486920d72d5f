import { FatalError } from '../../../shared/base/errors.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { batchContentFault } from '../../../shared/protocol/kafka/batch-content.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { nameOf, rangeText } from '../ends.ts'
import { UnreadableBatches } from '../unreadable-batches.ts'
import type { BackupStore } from './backup-store.ts'
import { reportDamage } from './damage-report.ts'
import { LogFileReader } from './log-file-reader.ts'
import { type FoundManifest, logName, type SavedPartition } from './manifest.ts'
import { readUsers } from './saved-users.ts'

export const PARTIAL = 'no run of the backup has got to its end, so only a part of it is there'

export type Verdict = {
  topics: number
  records: number
  bytes: number
  /** Every topic has all that its source had at this time, in epoch milliseconds; null: one never had. */
  wholeAt: number | null
  readonly faults: string[]
}

/** Reads every file through, and leaves word of the damaged ones for the next backup. */
export async function verifyBackup(
  store: BackupStore,
  { manifest: { topics }, damage }: FoundManifest,
  tell: (note: string) => void,
): Promise<Verdict> {
  const partial = topics.filter(({ copiedAt }) => copiedAt === null)
  const oldest = topics.reduce(
    (least, { copiedAt }) => Math.min(least, copiedAt ?? least),
    Number.POSITIVE_INFINITY,
  )
  const verdict: Verdict = {
    topics: topics.length,
    records: 0,
    bytes: 0,
    wholeAt: partial.length > 0 || topics.length === 0 ? null : oldest,
    faults: [...(damage === undefined ? [] : [damage]), ...partial.map(({ name }) => `${name}: ${PARTIAL}`)],
  }
  if (topics.length === 0)
    verdict.faults.push(`${store.locate('')} has no topic: its source had none, or no run has got to its end`)

  await readUsers(store).catch(error => {
    if (!(error instanceof FatalError)) throw error
    verdict.faults.push(error.message)
  })

  const damaged: string[] = []
  for (const { name: topic, partitions } of topics)
    for (const [partition, saved] of partitions.entries())
      damaged.push(...(await verifyPartition(store, { topic, partition }, saved, verdict, tell)))
  if (damaged.length > 0) await reportDamage(store, damaged, tell)
  return verdict
}

/** Returns the names of its damaged files. */
async function verifyPartition(
  store: BackupStore,
  place: TopicPartition,
  saved: SavedPartition,
  verdict: Verdict,
  tell: (note: string) => void,
): Promise<Set<string>> {
  const damaged = new Set<string>()
  const unreadable = new UnreadableBatches(place, tell)
  for (const file of saved.files) {
    for await (const { from, next, batches, damage } of new LogFileReader(
      store,
      place,
      file,
      saved,
    ).stretches()) {
      if (damage !== undefined) {
        const lost = rangeText({ from: from.offset, to: next.offset })
        verdict.faults.push(`${damage}: the ${lost} of ${nameOf(place)} are lost`)
        damaged.add(logName(place, file.base))
      }
      for (const batch of batches) {
        verdict.records += recordCountOf(batch)
        const fault = await batchContentFault(batch)
        if (fault !== null) unreadable.name(batch, fault.message)
      }
    }
    verdict.bytes += file.bytes
  }
  return damaged
}
