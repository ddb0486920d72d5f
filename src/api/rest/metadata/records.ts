import { DmqError, messageOf } from '../../../base/errors.ts'
import { httpUrl } from '../../../base/node-address.ts'
import type { HttpRequest } from '../../../io/http-client.ts'
import { neverSent } from '../../../io/http-client.ts'
import type { Image } from '../../../metadata/image.ts'
import { LINES, NEXT_TICKET } from '../../../protocol/rest/record-schemas.ts'
import { Answer, ByteParts } from '../../http/answer.ts'
import type { Call, Endpoint } from '../../http/endpoint.ts'
import type { Context } from '../context.ts'
import { readRecords, removeRecords, writeRecords } from '../storage/records.ts'
import { unknownTopic } from './texts.ts'

/** A write waits for all replicas, and a reader gets a sign of life every few seconds. */
const PATIENCE_MS = 60_000
const STREAMS_MAX = 64

/** The records of a topic at a metadata node, for those who reach only that, as a browser does. A storage node does the work, for the same caller. */
export const RECORDS: readonly Endpoint<Context>[] = [readRecords, writeRecords, removeRecords].map(
  endpoint => ({
    ...endpoint,
    handle: relay,
  }),
)

async function relay({ metadata: { image }, http }: Context, call: Call): Promise<unknown> {
  const { topic } = call.params as { topic: string }
  const brokerId = brokerFor(image, topic)
  const { host, port } = image.broker(brokerId)!
  const { search } = new URL(call.url, 'http://node')
  const url = `${httpUrl(host, port)}/api/v1/storage/records/${topic}${search}`
  const method = call.method === 'HEAD' ? 'GET' : (call.method as HttpRequest['method'])
  const lines =
    method === 'POST' ? { body: call.body as Buffer | string, headers: { 'content-type': LINES } } : {}
  const request = { method, url, onBehalfOf: JSON.stringify(call.caller), idleMs: PATIENCE_MS, ...lines }
  const answer = await http.open(request, call.left?.()).catch((error: unknown) => {
    const outcome = method === 'GET' || neverSent(error) ? 'try again' : 'the outcome is unknown'
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `broker ${brokerId} does not answer (${messageOf(error)}); ${outcome}`,
    )
  })
  const { [NEXT_TICKET]: ticket, 'content-type': type = LINES } = answer.headers
  if (typeof ticket === 'string') call.setHeader(NEXT_TICKET, ticket)
  call.setHeader('x-accel-buffering', 'no')
  call.setHeader('cache-control', 'no-store')
  return new Answer(
    answer.status,
    new ByteParts(String(type), () => answer.body, 'streams of records', STREAMS_MAX),
  )
}

/** Any storage node reads all partitions. The leader of one has the least to fetch. */
function brokerFor(image: Image, name: string): number {
  const topic = image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  for (const row of topic.rows) {
    const { leader } = image.partition(row)
    if (leader !== null) return leader
  }
  throw new DmqError('LEADER_NOT_AVAILABLE', `no partition of ${name} has a leader; see dmq explain`)
}
