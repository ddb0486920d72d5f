/** What the leaders of a queue's partitions add to the state at its coordinator: the records that the group has not met. */

import { DmqError } from '../../../shared/base/errors.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { GroupPosition } from '../../../shared/protocol/peers/queue-messages.ts'
import type { ShownRecord } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { ageOf, lagFrom, nextRecord } from '../../broker/positions.ts'
import { JOB_BYTES } from '../../queues/share-state.ts'
import { BatchCache } from '../shares/batch-cache.ts'
import type { Delivery } from '../shares/delivery.ts'
import { RecordReader } from '../shares/record-reader.ts'
import { shownRecord } from '../shares/shown-record.ts'

const READ_BYTES = 64 * 1024
/** One peek reads so often and for so long. The coordinator waits 3 s for it. */
const READS_MAX = 1_000
const PEEK_MS = 1_000

export function serveLogSide(delivery: Delivery): void {
  const { broker } = delivery
  const cache = new BatchCache(broker.clock, READ_BYTES)

  /** One partition after the other, since each may read a piece of a log. One that cannot be read is left out. */
  async function inEach<Item extends GroupPosition, Result>(
    items: readonly Item[],
    look: (item: Item, log: GroupLog) => Promise<Result>,
  ): Promise<(Result | null)[]> {
    const results: (Result | null)[] = []
    for (const item of items) {
      const led = broker.led(broker.clusterView.image.topicById(item.topicId), item.partition)
      if ('refused' in led || !led.held.knowsCommitted) results.push(null)
      else {
        const { readsCommitted, startsAt } = shareRulesOf(broker.clusterView.image.cluster, item.group)
        const source = new RecordReader(led.held, cache, readsCommitted)
        const next = Math.max(led.held.start, item.next ?? (startsAt === 'latest' ? source.end : 0))
        results.push(await look(item, { held: led.held, source, next }).catch(() => null))
        source.close()
      }
    }
    return results
  }

  broker.peers.serve(messages.inspectLogs, items =>
    inEach(items, (item, log) => factsOf(delivery, item, log)),
  )
  broker.peers.serve(messages.peekRecords, items =>
    inEach(items, (item, log) => peek(item, log, broker.clock)),
  )
}

type GroupLog = { readonly held: LocalPartition; readonly source: RecordReader; readonly next: number }

async function factsOf(
  delivery: Delivery,
  { firstAvailable, ...key }: GroupPosition & { readonly firstAvailable: number | null },
  { held, source: { end }, next }: GroupLog,
): Promise<messages.LogFacts> {
  const now = delivery.broker.expiryClock.epoch()
  const first = await nextRecord(held, next, now)
  const isMet = first === null || first.offset >= end
  const undecided = end < held.highWatermark ? await lagFrom(held, await nextRecord(held, end, now)) : 0
  const oldest =
    firstAvailable === null ? (isMet ? null : first) : await nextRecord(held, firstAvailable, now)
  const { isDirect, isOrdered } = shareRulesOf(delivery.broker.clusterView.image.cluster, key.group)
  return {
    start: held.start,
    ...(isDirect && isOrdered && { backlog: { first: held.start, end: held.end } }),
    end,
    leaderEpoch: held.leaderEpoch,
    next,
    unmet: isMet ? 0 : Math.max(1, (await lagFrom(held, first)) - undecided),
    ageMs: Math.round(ageOf(held, oldest, now)),
    waitsForTransaction: undecided > 0,
    isFull: delivery.memory.roomOf(key.group) < JOB_BYTES,
    unfinishedMax: delivery.loaded(key)?.partition.unfinishedMax ?? null,
    letterFault: delivery.loaded(key)?.letterFault ?? null,
    idleWorkers: delivery.loaded(key)?.idleWorkers.namesAt(delivery.broker.clock.monotonic()) ?? [],
  }
}

type Peeked = [offset: number, record: ShownRecord | null][]

async function peek(
  { offsets, from, unmet, removed = [] }: RequestIn<typeof messages.peekRecords>[number],
  { held, source, next }: GroupLog,
  clock: Pick<Clock, 'monotonic'>,
): Promise<Peeked> {
  const found: Peeked = []
  const end = clock.monotonic() + PEEK_MS
  let reads = 0
  /** Resolves with the offset at which the next record may be; null: this request reads no more. */
  async function add(offset: number): Promise<number | null> {
    const known = source.known(offset)
    if (known === undefined && (reads++ >= READS_MAX || clock.monotonic() >= end)) return null
    const piece = known ?? (await source.read(offset, 'scattered'))
    if (piece === null && offset < held.localStart)
      throw new DmqError('RECORDS_UNREADABLE', `offset ${offset} is in the bucket`)
    if (piece === null) return source.end
    const opened = piece.batch === null ? null : await source.open(piece)
    if (opened?.fault !== null) return piece.end
    const record = opened.recordAt(offset)
    if (record !== null) found.push([offset, shownRecord(record)])
    return offset + 1
  }
  const pausedAt = (offset: number): Peeked => [...found, [offset, null]]

  for (const offset of offsets) if ((await add(offset)) === null) return pausedAt(offset)
  const most = found.length + unmet
  for (let offset = Math.max(next, from); offset < source.end && found.length < most;) {
    const following = removed.includes(offset) ? offset + 1 : await add(offset)
    if (following === null) return pausedAt(offset)
    offset = following
  }
  return found
}
