import { BoundedReader } from './bounded-reader.ts'
import { i32, list, struct, text } from './fields.ts'
import { MalformedMessage, type WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

const TOPICS = list(text).codec(0, false)
const PARTITIONS = list(struct({ topic: text, partitions: list(i32) })).codec(0, false)

/** Returns the partitions that the leader of a group has given a consumer (`ConsumerProtocolAssignment`). None if the bytes cannot be read. */
export function assignedPartitions(assignment: Uint8Array): readonly Assigned[] {
  return decoded(assignment, PARTITIONS.read)
}

/** Returns the topics that a consumer wants, as it tells its group (`ConsumerProtocolSubscription`). None if the bytes cannot be read. */
export function subscribedTopics(subscription: Uint8Array): readonly string[] {
  return decoded(subscription, TOPICS.read)
}

/** Returns the partitions that a consumer has when it joins. It tells them from version 1 on, after the topics and its own bytes. */
export function ownedPartitions(subscription: Uint8Array): readonly Assigned[] {
  return decoded(subscription, (reader, version) => {
    if (version < 1) return []
    TOPICS.read(reader)
    reader.bytes(reader.i32())
    return PARTITIONS.read(reader)
  })
}

/** Writes an assignment as the leader of a group would. */
export function writeAssignment(partitions: readonly Assigned[]): Uint8Array {
  const writer = new WireWriter(64)
  writer.i16(0)
  PARTITIONS.write(writer, partitions)
  // The assignor adds no bytes of its own.
  writer.i32(-1)
  return Buffer.concat(writer.finish())
}

export type Assigned = { readonly topic: string; readonly partitions: readonly number[] }

/** Reads a versioned message. `content` reads the part after the version; later versions add their fields after that. */
function decoded<T>(
  bytes: Uint8Array,
  content: (reader: WireReader, version: number) => readonly T[],
): readonly T[] {
  // The member has joined, and was given nothing.
  if (bytes.length === 0) return []
  try {
    const reader = new BoundedReader(Buffer.from(bytes))
    const version = reader.i16()
    return content(reader, version)
  } catch (error) {
    if (error instanceof MalformedMessage) return []
    throw error
  }
}
