import { DmqError, ERRORS, messageOf } from 'dmq-wire/base/errors'
import { neverSent } from 'dmq-wire/base/network-errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { LINES } from 'dmq-wire/rest/record-schemas'
import { NEXT_TICKET, TICKET_VOID } from 'dmq-wire/rest/record-writes'
import { requestOf, targetOf } from 'dmq-wire/rest/request'
import type { ParamsOf } from 'dmq-wire/rest/route'
import { Answer, ByteParts } from '../../../shared/http/answer.ts'
import type { HttpRequest, OpenAnswer } from '../../../shared/io/http-client.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call, Endpoint } from '../../../shared/rest/endpoint.ts'
import type { MonitorContext } from '../context.ts'
import { unknownTopic } from './texts.ts'

/** A write waits for all replicas, and a reader gets a sign of life every few seconds. */
const PATIENCE_MS = 60_000
const STREAMS_MAX = 64
const BROKERS_TRIED = 3

/** The records of a topic at a metadata node, for those who reach only that, as a browser does. A storage node does the work, for the same caller. */
export const RECORDS: readonly Endpoint<MonitorContext>[] = [
  routes.relayedReadRecords,
  routes.relayedWriteRecords,
  routes.relayedDeleteRecords,
].map(route => ({ ...route, handle: relay }))

async function relay(context: MonitorContext, call: Call): Promise<Answer | ByteParts> {
  const isRead = call.method === 'GET' || call.method === 'HEAD'
  const [first, ...others] = brokersFor(context, topicOf(call))
  let answer = await askBroker(context, first!, call)
  for (const broker of isRead ? others : []) {
    if (answer.status !== ERRORS.OVERLOADED.status) break
    await wholeOf(answer)
    answer = await askBroker(context, broker, call)
  }

  const { status, body, headers } = answer
  for (const name of [NEXT_TICKET, TICKET_VOID, 'retry-after'])
    if (typeof headers[name] === 'string') call.setHeader(name, headers[name])
  call.setHeader('cache-control', 'no-store')
  if (isRead && status === 200) {
    call.setHeader('x-accel-buffering', 'no')
    return new ByteParts(LINES, () => body, 'streams of records', STREAMS_MAX)
  }
  // What is done must be told, however many streams are open.
  const bytes = await wholeOf(answer)
  call.setHeader('content-type', String(headers['content-type'] ?? LINES))
  return new Answer(status, bytes)
}

function topicOf({ params }: Call): string {
  return (params as ParamsOf<typeof routes.relayedReadRecords>).topic
}

/** Any storage node reads all partitions. The leader of one has the least to fetch. */
function brokersFor({ metadata: { image } }: MonitorContext, name: string): Broker[] {
  const topic = image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  const leaders = topic.rows.values().map(row => image.partition(row).leader)
  const leader = leaders.find(id => id !== null)
  if (leader == null)
    throw new DmqError('LEADER_NOT_AVAILABLE', `no partition of ${name} has a leader; see dmq explain`)
  const others = image
    .brokers()
    .filter(
      ({ brokerId, incarnationId }) =>
        brokerId !== leader && incarnationId !== null && image.isActive(brokerId),
    )
  return [image.broker(leader)!, ...others].slice(0, BROKERS_TRIED)
}

function askBroker(
  context: MonitorContext,
  { brokerId, host, port }: Broker,
  call: Call,
): Promise<OpenAnswer> {
  const { search } = new URL(call.url, 'http://node')
  // All three routes have this path. The query goes on as it came.
  const path = targetOf(requestOf(routes.readRecords, { params: { topic: topicOf(call) } }))
  const url = `${httpUrl(host, port)}${path}${search}`
  const method = call.method === 'HEAD' ? 'GET' : (call.method as HttpRequest['method'])
  const lines =
    method === 'POST' ? { body: call.body as Buffer | string, headers: { 'content-type': LINES } } : {}
  const request = { method, url, onBehalfOf: JSON.stringify(call.caller), idleMs: PATIENCE_MS, ...lines }
  return context.http.open(request, untilFenced(context, brokerId, call.left!())).catch((error: unknown) => {
    throw unanswered(error, method === 'GET' || neverSent(error))
  })
}

/** Returns a signal that is aborted when the client has left or the broker is fenced: one that hangs closes no connection. */
export function untilFenced(
  { metadata, monitor }: MonitorContext,
  brokerId: number,
  left: AbortSignal,
): AbortSignal {
  const fenced = new AbortController()
  const forget = monitor.onChange(() => {
    if ((metadata.image.broker(brokerId)?.status ?? 'OFFLINE') === 'OFFLINE') fenced.abort()
  })
  if (left.aborted) forget()
  else left.addEventListener('abort', forget)
  return AbortSignal.any([left, fenced.signal])
}

async function wholeOf({ body }: OpenAnswer): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(body).catch(error => Promise.reject(unanswered(error, false))))
}

function unanswered(error: unknown, isUndone: boolean): DmqError {
  const fact = `the storage node does not answer (${messageOf(error)})`
  return isUndone
    ? new DmqError('LEADER_NOT_AVAILABLE', `${fact}; try again`)
    : new DmqError('COMMIT_TIMEOUT', `${fact}; the outcome is unknown`)
}
