import type { ReadingLine, RecordLine } from 'dmq-wire/rest/record-schemas'
import { positionText } from '../../../base/position-text.ts'

/** How far a forward read has come, so that another request can go on from there. */
export class ReadPosition {
  /** How many the topic has. Undefined: no node has said yet. */
  partitions: number | undefined
  /** The offset from which reading goes on, by partition. */
  readonly #next = new Map<number, number>()
  #topicId: string | undefined

  /** Returns false, and notes nothing, if the line is of a later topic with the same name. */
  note(line: RecordLine | ReadingLine): boolean {
    if ('offset' in line) return Boolean(this.#next.set(line.partition, line.offset + 1))
    this.#topicId ??= line.topicId
    if ((line.topicId ?? this.#topicId) !== this.#topicId) return false
    this.partitions = line.partitions || this.partitions
    for (const [, partition, offset] of (line.next ?? '').matchAll(/(\d+):(\d+)/g))
      this.#next.set(Number(partition), Number(offset))
    return true
  }

  /** False: it has left out partitions, such as those without a leader. */
  get isOfAll(): boolean {
    return this.#next.size >= (this.partitions ?? 1)
  }

  /** As `from` takes it. Undefined: no node has said yet where reading begins. */
  get from(): string | undefined {
    return (
      Array.from(this.#next, ([partition, offset]) => positionText({ partition, offset })).join(',') ||
      undefined
    )
  }
}
