import { crc32 } from 'node:zlib'
import { FatalError } from 'dmq-wire/base/errors'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import type { CopiedGroup } from '../../../shared/protocol/rest/copy-schemas.ts'
import type { Config, CopiedShareGroup } from '../ends.ts'
import type { TimeSpan } from '../inexact-times.ts'
import type { BackupStore } from './backup-store.ts'

export const MANIFEST = 'copy.json'
/** The same again, so that one bad byte does not cost the whole backup. Earlier releases do not update it. */
export const SPARE_MANIFEST = 'copy.json.spare'
/**
 * Format 2 may have its closed files in `lists/`. Format 3 adds the checksums of files, folders with other names than their
 * partitions, and compacted files. Each reads the ones before it as they are.
 */
const FORMAT = 3

/** Bytes of a file beyond `bytes` do not count. `oldest` and `newest`: times of its records; null: it has none. `madeAt`: when it was begun. */
export type LogFile = {
  readonly base: number
  readonly madeAt: number
  bytes: number
  oldest: number | null
  newest: number | null
  /** Set until it is mended. Nothing is appended to it meanwhile. */
  isDamaged?: true
  /** Of its first batch, and of all. They tell it from a sound file of another topic. Left out: it was begun before format 3. */
  checksums?: readonly [first: number, all: number] | undefined
  /** Set for a compacted file. It is a part of its name. */
  readonly generation?: number
}

/** What `--keep` has left of the files of a schedule that have expired. They lie before the partition's `start`. */
export type CompactedFiles = {
  readonly files: readonly LogFile[]
  /** Where the first batch with records begins; null: they have none. */
  readonly firstRecord: number | null
  /** They lack the records that others before this offset have replaced. */
  readonly readTo: number
  /** The time of the newest of those others. A restore up to an earlier time would lack jobs. */
  readonly exactFrom: number
  /** When they were compacted. */
  readonly at: number
}

/** The files of a partition that are in its pages, which have the numbers from `first` to `last`. */
export type PagedFiles = {
  first: number
  last: number
  bytes: number
  /** The time of their oldest record; null: they have none. */
  oldest: number | null
  /** The bases of those that are damaged. */
  damaged: number[]
}

/** `files`: the newest ones, behind those of `paged`. `lastAt`: the last batch that has records, by the base of its file and its position. */
export type SavedPartition = {
  /** Left out: it has the name of the partition. */
  folder?: string
  compacted?: CompactedFiles
  start: number
  end: number
  files: LogFile[]
  lastAt: readonly [base: number, position: number] | null
  paged?: PagedFiles | undefined
  /** Set once all its pages have expired. No number is used twice: an expired page is removed only after the next manifest. */
  nextPage?: number
  /** Files are read back in turn. The next is that with this offset. */
  checked?: { readonly offset: number; readonly at: number }
}

export type SavedTopic = {
  readonly name: string
  readonly origin: string
  readonly replicationFactor: number
  readonly config: Config
  readonly partitions: SavedPartition[]
  /** Set if it was copied from a backup in which it was compacted: that one's {@link CompactedFiles.exactFrom}. */
  readonly exactFrom?: number | undefined
  /** The times to which a queue's log cannot be restored. Releases up to 0.8 have noted none. */
  inexact?: readonly TimeSpan[] | undefined
  /** It has all that the source had at this time; null: no run has got that far. */
  copiedAt: number | null
  /** Set while it ends where the source stood still at this time. Topics with the same time end at the same moment. */
  stillAt?: number
}

/** What a backup has. Only this counts, so the one before stays whole until it is replaced. */
export type Manifest = {
  readonly topics: readonly SavedTopic[]
  readonly groups: readonly CopiedGroup[]
  readonly settings: readonly string[]
  /** Left out: there are none. Earlier releases pass over them, and their next backup drops them. */
  readonly shareGroups?: readonly CopiedShareGroup[]
  /** Left out: the source has never told them. Releases up to 0.8 pass over them, and their next backup drops them. */
  readonly facts?: BackupFacts
  /** From format 2 on: the lists of rounds that count, by their numbers. `to` is that of the next. */
  readonly rounds?: { readonly from: number; readonly to: number }
}

export type Placed = { readonly place: TopicPartition; readonly saved: SavedPartition }

/** Returns the first offset of a partition. */
export function startOf({ compacted, start }: SavedPartition): number {
  return compacted?.files[0]?.base ?? start
}

export function manifestBytes(manifest: Manifest): Buffer {
  return checkedBytes(FORMAT, manifest)
}

export function checkedBytes(format: number, content: object): Buffer {
  return Buffer.from(`${JSON.stringify({ format, checksum: crc32(JSON.stringify(content)), ...content })}\n`)
}

/** `damage`: set if this is the spare, and says why. */
export type FoundManifest = { readonly manifest: Manifest; readonly damage?: string }

/** Null: the folder has none. Throws {@link FatalError}. */
export async function readManifest(store: BackupStore): Promise<FoundManifest | null> {
  const path = store.locate(MANIFEST)
  const bytes = await store.readFile(MANIFEST)
  const manifest = bytes && parseManifest(bytes, path)
  if (manifest !== null) return { manifest }

  const spareBytes = await store.readFile(SPARE_MANIFEST)
  if (bytes === null && spareBytes === null) return null
  const damage = bytes === null ? `${path} is missing` : `${path} is damaged, or was edited`
  const spare = spareBytes && parseManifest(spareBytes, store.locate(SPARE_MANIFEST))
  if (spare === null) throw new FatalError(`${damage}. Take it from an earlier copy of the folder`)
  return { manifest: spare, damage: `${damage}; ${SPARE_MANIFEST} stands in for it, and may be older` }
}

/** Null: the bytes are damaged. Throws {@link FatalError}. */
function parseManifest(bytes: Buffer, path: string): Manifest | null {
  const { format, checksum, ...manifest } = fieldsIn(bytes)
  if (typeof format === 'number' && format > FORMAT)
    throw new FatalError(
      `${path} has format ${format}, and this release reads up to ${FORMAT}. Use a later one. If the file is damaged, delete it: ${SPARE_MANIFEST} stands in for it`,
    )
  if ((format !== 1 && format !== 2 && format !== FORMAT) || checksum !== crc32(JSON.stringify(manifest)))
    return null
  // A name becomes a path.
  const odd = (manifest as Manifest).topics.find(
    ({ name, partitions }) =>
      !/^[\w.-]+$/.test(name) || partitions.some(({ folder = '_-0' }) => !/^[\w.~-]+-\d+$/.test(folder)),
  )
  if (odd !== undefined)
    throw new FatalError(
      `${path} names the topic ${JSON.stringify(odd.name)}, which no cluster can have, or a folder outside the backup`,
    )
  return manifest as Manifest
}

export function fieldsIn(bytes: Buffer): Record<string, unknown> {
  try {
    return { ...JSON.parse(bytes.toString().trim()) }
  } catch {
    return {}
  }
}
