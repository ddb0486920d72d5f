import type { DeletedRecords, Deletion } from '../../shared/metadata/deletions.ts'
import type { Source, SourceTopic } from './ends.ts'
import { topicIdOf } from './folder/saved-deletions.ts'

/**
 * Holds the deletions that a cluster has recorded against what it still has. After the loss of a disk, new records get
 * the offsets of deleted ones, and a restore must not leave those out.
 */
export class SourceDeletions {
  readonly #source: Source
  /** By {@link keyOf}. A range is checked when it is first heard of, since retention moves the start of its log later. */
  #checked = new Map<string, DeletedRecords>()

  constructor(source: Source) {
    this.#source = source
  }

  /** A range is cut to what lies before the start of its log. One of a partition that tells no start now is left for a later run. */
  async confirmed(told: readonly Deletion[], copied: readonly SourceTopic[]): Promise<Deletion[]> {
    const ranges = told.filter(one => 'partition' in one)
    const unchecked = new Set(ranges.filter(one => !this.#checked.has(keyOf(one))).map(one => one.topicId))
    const names = new Set(copied.filter(one => unchecked.has(topicIdOf(one))).map(({ name }) => name))
    const topics =
      names.size === 0 ? [] : (await this.#source.topics(name => names.has(name), [], true)).topics
    const byId = new Map(topics.map(topic => [topicIdOf(topic), topic]))

    const checked = new Map<string, DeletedRecords>()
    for (const range of ranges) {
      const log = byId.get(range.topicId)?.partitions[range.partition]
      const known = this.#checked.get(keyOf(range))
      if (known !== undefined) checked.set(keyOf(range), known)
      else if (log !== undefined && log.away === undefined)
        checked.set(keyOf(range), {
          ...range,
          from: Math.min(range.from, log.start),
          to: Math.min(range.to, log.start),
        })
    }
    this.#checked = checked
    return [...told.filter(one => !('partition' in one)), ...checked.values()]
  }
}

function keyOf({ topicId, partition, at }: DeletedRecords): string {
  return `${topicId} ${partition} ${at}`
}
