// Where the files of a partition lie. A backup may move to another system, so every folder has a name that all systems keep apart.

import { FatalError } from 'dmq-wire/base/errors'
import { fileIdentity, withoutDeviceName } from '../../../shared/base/file-names.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { nameOf } from '../ends.ts'
import type { BackupStore } from './backup-store.ts'
import type { LogFile, Placed } from './manifest.ts'

/** Leaves space for a mark and a partition within the 255 bytes of a file name. */
const MARKED_NAME_MAX = 230

export function folderOf({ place, saved }: Placed): string {
  return saved.folder ?? nameOf(place)
}

/** The name of a compacted file sorts behind all others, and Kafka takes it for no segment. */
export function logName(placed: Placed, { base, generation }: Pick<LogFile, 'base' | 'generation'>): string {
  const offset = String(base).padStart(20, '0')
  return `${folderOf(placed)}/${generation === undefined ? `${offset}.log` : `compacted-${generation}-${offset}`}`
}

export function isLogName(name: string): boolean {
  return /^(\d{20}\.log|compacted-\d+-\d{20})$/.test(name)
}

/** Returns the offset with which the file of this name begins. */
export function baseIn(name: string): number {
  return Number(/(\d{20})(\.log)?$/.exec(name)?.[1] ?? 0)
}

/** Gives each partition a folder of its own. No topic has `~` in its name, so that marks a folder which is not just named after one. */
export class PartitionFolders {
  readonly #taken: Set<string>

  /** A partition that has files keeps its folder, whichever release has chosen it. */
  constructor(all: readonly Placed[]) {
    this.#taken = new Set(all.filter(hasFiles).map(placed => fileIdentity(folderOf(placed))))
    for (const placed of all.filter(one => !hasFiles(one))) this.assign(placed)
  }

  assign({ place, saved }: Placed): void {
    let folder = withoutDeviceName(nameOf(place))
    for (let number = 2; folder.length > 255 || this.#taken.has(fileIdentity(folder)); number++)
      folder = markedName(place, number)
    this.#taken.add(fileIdentity(folder))
    if (folder === nameOf(place)) delete saved.folder
    else saved.folder = folder
  }
}

function markedName({ topic, partition }: TopicPartition, number: number): string {
  return withoutDeviceName(nameOf({ topic: `${topic.slice(0, MARKED_NAME_MAX)}~${number}`, partition }))
}

function hasFiles({ saved }: Placed): boolean {
  return saved.files.length > 0
}

/** Formats 1 and 2 gave `Orders` and `orders` folders that differ only in case. Returns a line for each topic that has lost its own by that. */
export async function mixedUpTopics(
  store: BackupStore,
  all: readonly Placed[],
): Promise<Map<string, string>> {
  const faults = new Map<string, string>()
  const byFolder = Map.groupBy(all.filter(hasFiles), placed => fileIdentity(folderOf(placed)))
  const alike = [...byFolder.values()].filter(some => some.length > 1)
  const present = new Set(alike.length === 0 ? [] : await store.list(''))
  for (const some of alike) {
    const absent = some.map(folderOf).find(folder => !present.has(folder))
    // A folder that is not listed, and yet has files, is another spelling of one that is listed.
    if (absent === undefined || (await store.list(absent)).length === 0) continue
    const names = some.map(folderOf).join(' and ')
    for (const { place } of some)
      faults.set(
        place.topic,
        `${place.topic}: ${names} are one folder on this disk, which ignores case, so their files have replaced each other. Use a copy of the backup on a disk that keeps case, or back up into a new folder`,
      )
  }
  return faults
}

/** Throws {@link FatalError}: a run would take the files of one topic for strays of the other. */
export async function assertNotMixedUp(store: BackupStore, all: readonly Placed[]): Promise<void> {
  const [fault] = (await mixedUpTopics(store, all)).values()
  if (fault !== undefined) throw new FatalError(fault)
}
