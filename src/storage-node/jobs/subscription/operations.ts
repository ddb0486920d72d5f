// What operators do to the events that a queue has read, and to those that it has not.

import { DmqError } from 'dmq-wire/base/errors'
import type { ReplayBody, Replayed } from 'dmq-wire/rest/queue-schemas'
import type { Static } from 'typebox'
import { PAST_TIMES, parsePastTime } from '../../../shared/base/past-time.ts'
import { QUEUES_SUBSCRIBE, requireSupport } from '../../../shared/metadata/features.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import { inspectLogs } from '../../../shared/protocol/peers/queue-messages.ts'
import type * as messages from '../../../shared/protocol/peers/subscription-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Store } from '../store/store.ts'
import {
  type Cursor,
  isBefore,
  leftOf,
  purged,
  replayOf,
  sumOf,
  withoutPassedPurges,
  withReplay,
} from './cursor.ts'
import { pastGatesOf } from './past-gates.ts'
import type { Subscription } from './subscription.ts'

const REPLAYS_MAX = 10
/** Each round stores the cursor, with the filters of the purges that it has yet to pass. */
const PURGES_LENGTH_MAX = 100_000

/** Resolves with the number of unread events. With a filter, only those of them that match are skipped. */
export async function skipUnread(
  subscription: Subscription,
  { filter, shown, sparesParked }: Omit<RequestIn<typeof messages.skipUnread>, 'topicId'>,
): Promise<number> {
  const { store, cursor, topics, parked } = subscription
  requireSupport(store.broker.clusterView.image.cluster, QUEUES_SUBSCRIBE, 'to purge unread events needs')
  const topic = await cursor.follow()
  if (topic === null || (shown !== undefined && shown.events?.topicId !== topic.id)) return 0
  const upTo = shown?.events?.ends
  if (isBefore(cursor.latest, cursor.latest.takeOver?.met))
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `${store.queue} is still taking over the jobs that were in its topic, and waits for those that run there. Try again`,
    )
  const within = (offsets: readonly number[]): number[] =>
    offsets.map((offset, i) => (upTo === undefined ? offset : Math.min(offset, upTo[i] ?? 0)))
  const stable = within(await topics.offsetsAt(topic, 'committed'))
  const present = await topics.offsetsAt(topic, 'end')
  const ends = within(present)
  // Without a filter all parked events would go, also those behind `upTo`.
  const matching = filter ?? (present.some((end, i) => end > ends[i]!) ? {} : undefined)
  await parked.ready()
  let parkedEvents = 0
  const before = await change(subscription, topic, latest => {
    parkedEvents = sparesParked ? 0 : sumOf(parked.counts(latest.next.length).parked)
    const all = purged(latest, ends, matching, {
      keyBy: store.rules.subscription!.keyBy,
      asOf: shown?.at,
      sparesParked,
    })
    const next = withoutPassedPurges(all, purge => parked.awaits(purge))
    if (JSON.stringify(next.purges).length <= PURGES_LENGTH_MAX) return next
    throw new DmqError(
      'OVERLOADED',
      `${store.queue} has yet to read past the events of ${latest.purges.length} earlier purges. Let its workers catch up, or purge without a filter`,
    )
  })
  await store.committed(() => parked.ready())
  // Behind an open transaction, no leader can tell yet which offsets will be events.
  const unsure = sumOf(ends.map((end, i) => Math.max(0, end - Math.max(stable[i]!, before.next[i] ?? 0))))
  const sure = await countBetween(store, topic, before.next, stable)
  const unread = sumOf(leftOf(before.replays, before.next.length)) + parkedEvents + sure + unsure
  // Replays and parked events may have come since.
  return Math.min(unread, shown?.events?.unread ?? unread)
}

/** Counts the committed records, as far as their leaders answer. */
async function countBetween(
  { broker, queue }: Store,
  topic: Topic,
  from: readonly number[],
  to: readonly number[],
): Promise<number> {
  const items = from.flatMap((first, partition) =>
    (first < to[partition]! ? [first, to[partition]!] : []).map(next => ({
      group: queue,
      topicId: topic.id,
      partition,
      next,
      firstAvailable: null,
    })),
  )
  const counts = await broker.peerClient.askLeaders(items, {
    message: inspectLogs,
    requestOf: own => own,
    resultsOf: facts => facts.map(one => one?.unmet ?? UNKNOWN),
    ifDeleted: 0,
    timeoutMs: 0,
  })
  return Math.max(0, sumOf(counts.map((count, i) => (count === UNKNOWN ? 0 : i % 2 === 0 ? count : -count))))
}

/** Resolves with the number of offsets that it reads, which bounds the number of its jobs. */
export async function replay(subscription: Subscription, body: ReplayBody): Promise<Static<typeof Replayed>> {
  const { store, cursor, topics } = subscription
  const { now } = store.queueLog
  const topic = await cursor.require()
  const firsts = await topics.offsetsAt(topic, 'start')
  const from = (await offsetsOf(subscription, topic, 'from', body.from)).map((one, i) =>
    Math.max(one, firsts[i]!),
  )
  const to = body.to === undefined ? [] : await offsetsOf(subscription, topic, 'to', body.to)
  const timeOf = (place: unknown): number | undefined =>
    (typeof place === 'string' ? parsePastTime(place, now) : null) ?? undefined
  const times = { from: timeOf(body.from), to: timeOf(body.to) }
  if ((times.from ?? 0) > (times.to ?? Number.POSITIVE_INFINITY))
    throw new DmqError('INVALID_REQUEST', `from is ${body.from}, which is later than to, ${body.to}`)

  const gates = store.rules.isOrdered ? await pastGatesOf(topics, topic) : []
  const counted = Array.from(topic.rows, (_, i) =>
    body.ends ? (body.ends[i] ?? 0) : Number.MAX_SAFE_INTEGER,
  )
  const capped = counted.map((end, i) => Math.min(end, to[i] ?? end))
  let result!: Static<typeof Replayed>
  await change(subscription, topic, latest => {
    const between = replayOf(latest, from, capped, now, gates)
    // An event that was written late lies behind those of later times.
    const wanted = times.to === undefined ? between : replayOf(latest, from, counted, now, gates)
    const known = latest.requests.find(({ id }) => id === body.requestId)
    const events = known?.events ?? sumOf(leftOf([wanted], wanted.next.length))
    const beforeTo = Math.min(events, sumOf(leftOf([between], between.next.length)))
    result = { events, beforeTo, ends: [...wanted.ends] }
    if (known !== undefined || body.dryRun || !isBefore(wanted, wanted.ends)) return latest
    if (latest.replays.length < REPLAYS_MAX)
      return withReplay(latest, wanted, { id: body.requestId!, events }, times)
    throw new DmqError(
      'INVALID_REQUEST',
      `${store.queue} has ${REPLAYS_MAX} replays that are not read yet. Let its workers catch up, or purge it`,
    )
  })
  return result
}

/** A partition that is not named has an offset behind all of its records. */
async function offsetsOf(
  { store, topics }: Subscription,
  topic: Topic,
  field: 'from' | 'to',
  place: ReplayBody['from'],
): Promise<number[]> {
  if (typeof place !== 'string') {
    const other = Object.keys(place).find(partition => Number(partition) >= topic.rows.length)
    if (other !== undefined)
      throw new DmqError(
        'UNKNOWN_PARTITION',
        `${field} names the partition ${other}, and ${topic.name} has ${topic.rows.length}, from 0 on`,
      )
    return Array.from(topic.rows, (_, partition) => place[partition] ?? Number.MAX_SAFE_INTEGER)
  }
  const time = field === 'from' && place === 'earliest' ? 'start' : parsePastTime(place, store.queueLog.now)
  if (time !== null) return topics.offsetsAt(topic, time)
  throw new DmqError(
    'INVALID_REQUEST',
    `${field} is ${JSON.stringify(place)}; expected ${field === 'from' ? 'earliest, ' : ''}offsets by partition, ${PAST_TIMES}`,
  )
}

/** Commits a change of the cursor, and resolves with what that was before. A refusal fails no other work of its transaction. */
async function change(
  subscription: Subscription,
  topic: Topic,
  next: (latest: Cursor) => Cursor,
): Promise<Cursor> {
  const { store, cursor } = subscription
  const result = await store.committed(() =>
    store.writeMany(transaction => {
      const { latest } = cursor
      if (latest.topicId !== topic.id)
        return new DmqError('LEADER_NOT_AVAILABLE', `${topic.name} was created again; try again`)
      try {
        const after = next(latest)
        if (after !== latest) cursor.put(transaction, after)
        return latest
      } catch (error) {
        if (error instanceof DmqError) return error
        throw error
      }
    }),
  )
  if (result instanceof DmqError) throw result
  void subscription.look()
  return result
}
