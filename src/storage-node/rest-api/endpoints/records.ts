import { DmqError } from 'dmq-wire/base/errors'
import type { LineOf } from 'dmq-wire/rest/lines'
import { LINES, type WrittenLine } from 'dmq-wire/rest/record-schemas'
import { NEXT_TICKET, TICKET_VOID } from 'dmq-wire/rest/record-writes'
import type { Caller } from 'dmq-wire/security/caller'
import { isAnonymous } from 'dmq-wire/security/caller'
import { ByteParts } from '../../../shared/http/answer.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { seesSubject } from '../../../shared/protocol/rest/subject-rights.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { pathsIn } from '../../../shared/where/where.ts'
import type { RecordAccess } from '../../jobs/views/record-access.ts'
import { requireServing } from '../../node/serving.ts'
import { backwardLines } from '../../topics/backward-search.ts'
import { decoderOf } from '../../topics/record-decoder.ts'
import { deletePlanned, planDeletion } from '../../topics/record-deletion.ts'
import { RecordFilter } from '../../topics/record-filter.ts'
import { RecordSearch } from '../../topics/record-search.ts'
import { fromOf } from '../../topics/records-from.ts'
import { sampled } from '../../topics/sampling.ts'
import { writeIdempotently } from '../../topics/ticket-write.ts'
import { withUnstable } from '../../topics/unstable.ts'
import type { TokenOwner } from '../../topics/write-ticket.ts'
import { idempotencyTokenText } from '../../topics/write-ticket.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { refuseIfForQueue } from '../queues/sends.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'

const LIMIT = 1_000
const ALL = Number.POSITIVE_INFINITY

export const handleReadRecords = storageEndpoint(
  routes.readRecords,
  async (context, { params: { topic }, query, caller }) => {
    const client = accessOf(context, topic).client.as(caller)
    const {
      live: isLive = false,
      newestFirst = false,
      from = isLive || newestFirst ? 'latest' : 'earliest',
    } = query
    if (isLive && newestFirst)
      throw new DmqError(
        'INVALID_REQUEST',
        'live goes on to newer records, and newestFirst to older ones; give one of them',
      )
    const { limit = isLive ? ALL : LIMIT, maxBytes = ALL, maxMs = ALL } = query
    const asked = partitionsOf(context, topic, query.partition)
    const led = query.skipLeaderless
      ? asked.filter(partition => client.leaderOf(topic, partition) !== null)
      : []
    const partitions = led.length > 0 ? led : asked
    const filter = new RecordFilter(query)
    const search = {
      client,
      topic,
      partitions,
      from: fromOf(from, partitions),
      isLive,
      isWhole: query.partition === undefined && partitions.length === asked.length,
      isWanted: filter.isWanted,
      decode: query.decode
        ? decoderOf(
            context.registry,
            subject => seesSubject(context.security.accessOf(caller), subject),
            topic,
            query.where === undefined ? [] : pathsIn(query.where),
          )
        : undefined,
      contentMax: query.contentMax,
    }
    const budget = { records: limit, bytes: maxBytes, ms: maxMs }
    const make = (left: AbortSignal): AsyncGenerator<Buffer> => {
      const found = newestFirst ? backwardLines(search, budget) : new RecordSearch(search, budget).lines(left)
      const all = isLive ? found : withUnstable(found, search)
      const shown = query.perSecond === undefined ? all : sampled(all, query.perSecond, context.clock)
      return bytesOf(filter.withUndecoded(shown))
    }
    return new ByteParts(LINES, make, 'streams of records')
  },
)

function partitionsOf({ node }: StorageContext, topic: string, partition?: number): number[] {
  const count = node.image.topic(topic)!.rows.length
  if (partition === undefined) return Array.from({ length: count }, (_, i) => i)
  if (partition < count) return [partition]
  throw new DmqError(
    'UNKNOWN_PARTITION',
    `${topic} has no partition ${partition}: it has ${count}, from 0 on`,
  )
}

export const handleWriteRecords = storageEndpoint(routes.writeRecords, async (context, call) => {
  const { params, query } = call
  const { topic } = params
  // The parser of lines leaves them as bytes, so that those that are not UTF-8 can be refused.
  const body = Buffer.isBuffer(call.body) ? call.body : Buffer.from(call.body as string)
  // A queue may have no topic with its name.
  refuseIfForQueue(context, call, topic)
  const client = accessOf(context, topic).client.as(call.caller)
  const held =
    body.length > 0 && awaitQuota(client, produce, call, brokerId => client.leadsSome(brokerId, topic))
  if (held) await held
  // The topic may have been deleted during that wait.
  const { writer } = accessOf(context, topic)
  refuseIfForQueue(context, call, topic)
  const written =
    query.ticket === undefined
      ? await writer.write(topic, body, call.caller)
      : await writeAndPassToken(context, call, body, query.ticket)
  call.setHeader('content-type', LINES)
  nameLeader(context, call, context.node.image.topic(topic))
  return written.map(line => `${JSON.stringify(line)}\n`).join('')
})

function tokenOwnerOf({ key }: StorageContext, caller: Caller): TokenOwner | null {
  return isAnonymous(caller) ? null : { principal: caller.principal, key }
}

async function writeAndPassToken(
  context: StorageContext,
  { params: { topic }, query, caller, setHeader }: CallOf<typeof routes.writeRecords>,
  body: Buffer,
  ticket: string,
): Promise<readonly WrittenLine[]> {
  const owner = tokenOwnerOf(context, caller)
  const write = { topic, body, caller, owner, ticket, isFirstAttempt: query.firstAttempt === true }
  const { written, next, isVoid } = await writeIdempotently(context.writer, write)
  if (next !== null) setHeader(NEXT_TICKET, idempotencyTokenText(next, owner))
  if (isVoid) setHeader(TICKET_VOID, 'true')
  return written
}

export const handleDeleteRecords = storageEndpoint(
  routes.deleteRecords,
  async (context, { params: { topic }, query, caller }) => {
    const client = accessOf(context, topic).client.as(caller)
    const deletion = { client, topic, partitions: partitionsOf(context, topic, query.partition) }
    const partitions = await planDeletion(deletion, query.before)
    if (query.validateOnly !== true) await deletePlanned(deletion, partitions)
    return { partitions }
  },
)

function accessOf(context: StorageContext, topic: string): RecordAccess {
  // Below the floor a write would wait for the raise, long after its sender has given up.
  if (context.node.image.topic(topic) !== undefined && context.node.belowFloor === null) return context
  requireServing(context)
  throw new DmqError('UNKNOWN_TOPIC', `topic ${topic} does not exist`)
}

async function* bytesOf(
  all: AsyncIterable<readonly LineOf<typeof routes.readRecords>[]>,
): AsyncGenerator<Buffer> {
  for await (const lines of all) yield Buffer.from(lines.map(line => `${JSON.stringify(line)}\n`).join(''))
}
