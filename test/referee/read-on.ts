import type { RequestOf, ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { batchBytes, lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import type { fetch } from '../harness/kafka/apis.ts'

type Request = RequestOf<typeof fetch>
type Response = ResponseOf<typeof fetch>

/** The limit of a fetch that is meant to get everything. */
const AMPLE_BYTES = 1 << 20

/**
 * Adds the records that a fetch of one partition has left out, although it had room. DMQ's ends where the flushed records end, as
 * Kafka's does with its segment, and the time decides where that is.
 */
export async function readOn(
  request: Request,
  response: Response,
  send: (request: Request) => Promise<Response | null>,
): Promise<void> {
  const [wanted, ...others] = (request.topics ?? []).flatMap(({ partitions }) => partitions)
  const found = response.topics[0]?.partitions[0]
  if (wanted === undefined || found === undefined || others.length > 0 || response.sessionId !== 0) return
  const bytes = Buffer.concat((found.records ?? []) as Buffer[])
  if (
    bytes.length === 0 ||
    Math.min(request.maxBytes, wanted.partitionMaxBytes) - bytes.length < AMPLE_BYTES / 2
  )
    return

  let fetchOffset = 0
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    fetchOffset = lastOffsetOf(bytes.subarray(at)) + 1
  if (fetchOffset >= (request.isolationLevel === 1 ? found.lastStableOffset : found.highWatermark)) return

  const topics = [{ ...request.topics[0]!, partitions: [{ ...wanted, fetchOffset }] }]
  const rest = (await send({ ...request, topics }))!.topics[0]!.partitions[0]!
  const aborted = [...(found.abortedTransactions ?? []), ...(rest.abortedTransactions ?? [])]
  Object.assign(found, {
    records: [bytes, ...(rest.records as Buffer[])],
    abortedTransactions: found.abortedTransactions && [
      ...new Map(aborted.map(one => [one.firstOffset, one])).values(),
    ],
  })
}
