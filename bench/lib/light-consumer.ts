import { fetch } from '../../src/protocol/kafka/apis/fetch.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../src/protocol/kafka/error-codes.ts'
import { batchBytes, headerOf } from '../../src/protocol/kafka/record-batch.ts'
import type { Target } from './kafka-targets.ts'
import { frameOf, Link, partitionsByPort } from './link.ts'

const VERSION = 11
/** As Kafka's Java client has them. */
const [PARTITION_BYTES, ANSWER_BYTES, WAIT_MS] = [2 ** 20, 50 * 2 ** 20, 500]

/** Fetches once from each of `offsets`, and moves them on. `see` gets each whole batch. Resolves with whether all are at their ends. */
export function fetchOnce(
  link: Link,
  name: string,
  offsets: Map<number, number>,
  see: (batch: Buffer) => void,
): Promise<boolean> {
  const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: PARTITION_BYTES,
  }))
  const limits = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: ANSWER_BYTES }
  const frame = frameOf(fetch, VERSION, { ...limits, topics: [{ name, partitions }] as never })
  return link.ask(fetch, VERSION, frame, ({ topics }) => {
    const ends = topics[0]!.partitions.map(({ partitionIndex, errorCode, highWatermark, records }) => {
      if (errorCode !== KAFKA_ERRORS.NONE)
        throw new Error(`${name}-${partitionIndex}: ${errorNameOf(errorCode)}`)
      for (
        let [rest] = records as Buffer[];
        rest !== undefined && rest.length >= 12 && batchBytes(rest, 0) <= rest.length;
      ) {
        const batch = rest.subarray(0, batchBytes(rest, 0))
        offsets.set(partitionIndex, headerOf(batch).lastOffset + 1)
        see(batch)
        rest = rest.subarray(batch.length)
      }
      return offsets.get(partitionIndex)! >= highWatermark
    })
    return ends.every(Boolean)
  })
}

/** Reads a topic from its start to its end, from all leaders at once and without a group. Resolves with its bytes. */
export async function readLightly({ port, topic }: Target): Promise<number> {
  let bytes = 0
  const see = (batch: Buffer): void => {
    bytes += batch.length
  }
  await Promise.all(
    Array.from(await partitionsByPort(port, topic), async ([leader, partitions]) => {
      using link = await Link.to(leader)
      const offsets = new Map(partitions.map(partition => [partition, 0]))
      while (!(await fetchOnce(link, topic, offsets, see)));
    }),
  )
  return bytes
}
