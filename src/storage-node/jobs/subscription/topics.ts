// What a subscription needs of the modules that read topics, schemas and groups.

import type { Topic } from '../../../shared/metadata/topic.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { Path, Quantity } from '../../../shared/schemas/quantities.ts'

/** `unreadable`: it stands for the rest of a batch that cannot be opened, and says why. */
export type Event = ReadRecord & { readonly partition: number; readonly unreadable?: string }

/** Null: the value names no schema. `hasSubject`: the registry has one for the values of this topic. */
export type DecodedValue =
  | { readonly json: string; readonly quantities: readonly (Quantity | undefined)[] | undefined }
  | { readonly fault: string; readonly hasSubject: boolean }
  | null

/** `firstTime`: that of its first record; null: it has none. */
export type PartitionTimes = { readonly createdAt: number; readonly firstTime: number | null }

/** Each call throws a `DmqError` if a leader, a coordinator or the registry is missing. Lists of offsets are by partition. */
export type Topics = {
  open(batch: Buffer, partition: number): Promise<Iterable<Event>>
  decode(topic: string, events: readonly Event[], paths: readonly Path[]): Promise<DecodedValue[]>
  /** `committed`: the end without open transactions. A number: the first record that reaches this time, also in an open transaction, or else the end. */
  offsetsAt(topic: Topic, place: 'start' | 'committed' | 'end' | number): Promise<number[]>
  timesOf(topic: Topic): Promise<PartitionTimes[]>
  /** -1: the group has committed nothing there. */
  committedBy(group: string, topic: Topic): Promise<number[]>
}
