import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { fetch } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { encodeRequest } from '../../../src/shared/protocol/kafka/headers.ts'
import { batchBytes, headerOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { Link, partitionsByPort } from './link.ts'

const VERSION = 11
/** As Kafka's Java client has them. */
const [PARTITION_BYTES, ANSWER_BYTES, WAIT_MS] = [2 ** 20, 50 * 2 ** 20, 500]

function fetchFrame(name: string, offsets: ReadonlyMap<number, number>, session = {}): Buffer {
  const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: PARTITION_BYTES,
  }))
  const limits = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: ANSWER_BYTES }
  const topics = (partitions.length === 0 ? [] : [{ name, partitions }]) as never
  return encodeRequest(fetch, VERSION, { ...limits, ...session, topics })
}

/** Moves `offsets` on by the whole batches of an answer, and gives `see` each. Returns whether all its partitions are at their ends. */
function take(
  { topics }: ResponseOf<typeof fetch>,
  offsets: Map<number, number>,
  see: (batch: Buffer) => void,
): boolean {
  let isAtEnd = true
  for (const { name, partitions } of topics)
    for (const { partitionIndex, errorCode, highWatermark, records } of partitions) {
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
      isAtEnd &&= offsets.get(partitionIndex)! >= highWatermark
    }
  return isAtEnd
}

/** Reads a topic from its start to its end, from all leaders at once and without a group. Resolves with its bytes. */
export async function readLightly({
  port,
  topic,
}: {
  readonly port: number
  readonly topic: string
}): Promise<number> {
  let bytes = 0
  const see = (batch: Buffer): void => {
    bytes += batch.length
  }
  await Promise.all(
    Array.from(await partitionsByPort(port, topic), async ([leader, partitions]) => {
      using link = await Link.to(leader)
      const offsets = new Map(partitions.map(partition => [partition, 0]))
      while (
        !(await link.ask(fetch, VERSION, fetchFrame(topic, offsets), answer => take(answer, offsets, see)))
      );
    }),
  )
  return bytes
}

/** A consumer's fetch session at one broker (KIP-227): it names only the partitions whose offsets have moved. */
export class Session {
  readonly #link: Link
  readonly #name: string
  #moved: Map<number, number>
  #sessionId = 0
  #sessionEpoch = 0

  constructor(link: Link, name: string, offsets: ReadonlyMap<number, number>) {
    this.#link = link
    this.#name = name
    this.#moved = new Map(offsets)
  }

  /** `see` gets each whole batch. */
  async fetch(see: (batch: Buffer) => void): Promise<void> {
    const session = { sessionId: this.#sessionId, sessionEpoch: this.#sessionEpoch++ }
    const frame = fetchFrame(this.#name, this.#moved, session)
    this.#moved = new Map()
    await this.#link.ask(fetch, VERSION, frame, answer => {
      if (answer.sessionId === 0) throw new Error(`there is no session: ${errorNameOf(answer.errorCode)}`)
      this.#sessionId = answer.sessionId
      take(answer, this.#moved, see)
    })
  }
}
