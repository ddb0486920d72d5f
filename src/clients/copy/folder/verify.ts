import { FatalError } from 'dmq-wire/base/errors'
import { batchContentFault } from '../../../shared/protocol/kafka/batch-content.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { nameOf, rangeText } from '../ends.ts'
import { UnreadableBatches } from '../unreadable-batches.ts'
import { type BackupStore, Unreadable } from './backup-store.ts'
import { partitionsOf } from './catalog.ts'
import { reportDamage } from './damage-report.ts'
import { FilePages, type Located } from './file-pages.ts'
import { LogFileReader } from './log-file-reader.ts'
import type { FoundManifest } from './manifest.ts'
import { logName, mixedUpTopics } from './partition-folders.ts'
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

  verdict.faults.push(...(await mixedUpTopics(store, partitionsOf({ topics }))).values())

  await readUsers(store).catch(error => {
    if (!(error instanceof FatalError)) throw error
    verdict.faults.push(error.message)
  })

  const usedSpare = (name: string): void =>
    tell(`${store.locate(name)} is damaged; its spare stands in for it`)
  const pages = new FilePages(store, { usedSpare })
  const noteUnreadable = (error: unknown): void => {
    if (!(error instanceof Unreadable)) throw error
    verdict.faults.push(error.message)
  }
  const damaged: string[] = []
  for (const { place, saved } of partitionsOf({ topics })) {
    const unreadable = new UnreadableBatches(place, tell)
    try {
      for await (const located of pages.filesOf(place, saved))
        if ((await isSound(store, located, verdict, unreadable).catch(noteUnreadable)) === false)
          damaged.push(logName(located, located.file))
    } catch (error) {
      noteUnreadable(error)
    }
  }
  if (damaged.length > 0) await reportDamage(store, damaged, tell)
  return verdict
}

async function isSound(
  store: BackupStore,
  located: Located,
  verdict: Verdict,
  unreadable: UnreadableBatches,
): Promise<boolean> {
  const faults = verdict.faults.length
  for await (const { from, next, batches, damage } of new LogFileReader(store, located).stretches()) {
    if (damage !== undefined) {
      const lost = rangeText({ from: from.offset, to: next.offset })
      verdict.faults.push(`${damage}: the ${lost} of ${nameOf(located.place)} are lost`)
    }
    for (const batch of batches) {
      verdict.records += recordCountOf(batch)
      const fault = await batchContentFault(batch)
      if (fault !== null) unreadable.name(batch, fault.message)
    }
  }
  verdict.bytes += located.file.bytes
  return verdict.faults.length === faults
}
