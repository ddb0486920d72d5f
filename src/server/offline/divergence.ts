import type { Image } from '../../shared/metadata/image.ts'
import type { StorageCopy } from './newest-copy.ts'

/** Topics that a log has and a copy of the metadata lacks, and the other way round. */
export type Divergence = {
  readonly path: string
  readonly onlyInLog: readonly string[]
  readonly onlyInCopy: readonly string[]
}

/** State of the metadata at the end of a log, and what is known about the log. */
export type LogEnd = {
  readonly image: Image
  readonly recoveryEpoch: number
  /** Entries up to here were known to be committed. */
  readonly committed: number
}

/**
 * Compares a log with a copy that has something that the log lacks. Returns null if the copy may replace the log.
 *
 * Metadata nodes that were put back from older copies write other entries in the place of those that they have lost, and storage nodes follow
 * them. Two things show this. The copy is older than the last committed entry of the log, and yet not a part of the log. Or a topic of the log
 * is missing in the copy. Such a topic may also have been deleted since. Only the operator knows that, and its records depend on the answer.
 */
export function divergenceOf(log: LogEnd, { path, head, image }: StorageCopy): Divergence | null {
  const onlyInLog = missingIn(image, log.image)
  const isBehind = head.recoveryEpoch === log.recoveryEpoch && head.version <= log.committed
  if (!isBehind && onlyInLog.length === 0) return null
  return { path, onlyInLog, onlyInCopy: missingIn(log.image, image) }
}

/** Returns the names of the topics that `image` has, and `other` lacks. A topic that was deleted and made again is another topic. */
function missingIn(other: Image, image: Image): string[] {
  return image.topicNames.filter(name => other.topicById(image.topic(name)!.id) === undefined)
}
