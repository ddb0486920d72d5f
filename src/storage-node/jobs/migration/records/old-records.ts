// A queue of an older release has no cursor, and takes over from its share group. Its cursor begins at the first record that the group has not
// finished, and passes over those that it has. The group is only read until the cursor is behind all *old records*: those that the
// topic had at that moment. So each of them becomes one job, by the same commits as any event.

import { DmqError } from 'dmq-wire/base/errors'
import type { Topic } from '../../../../shared/metadata/topic.ts'
import * as messages from '../../../../shared/protocol/peers/messages.ts'
import { UNKNOWN, type Unknown } from '../../../broker/peer-client.ts'
import type { Position } from '../../rules/attempt.ts'
import type { Store } from '../../store/store.ts'
import { intakeRowOf, takenInBy } from './intake-row.ts'
import { forgetOldRecords } from './old-job.ts'
import type { OldPartition, Unfinished } from './old-partition.ts'

/** By partition. */
type Offsets = readonly number[]

/** The group has met the records before `met`. `removed`: later ones that an operator has removed. */
export type TakeOver = {
  readonly met: Offsets
  readonly ends: Offsets
  readonly removed: readonly Offsets[]
}

/** `wait`: its leader does not say. `unmet`: no worker has had it. */
export type Standing = Unfinished | 'unmet' | 'finished' | 'wait'

/** What the group says of the next old records, for one round of the cursor. */
export class OldRecords {
  readonly #takeOver: TakeOver
  readonly #listed: ReadonlyMap<
    number,
    { readonly met: number; readonly end: number; readonly records: Map<number, Unfinished> }
  >
  readonly #wasTakenIn: ReturnType<typeof takenInBy>

  constructor(
    takeOver: TakeOver,
    answers: ReadonlyMap<number, OldPartition | Unknown>,
    wasTakenIn: ReturnType<typeof takenInBy>,
  ) {
    this.#takeOver = takeOver
    this.#wasTakenIn = wasTakenIn
    this.#listed = new Map(
      [...answers].flatMap(([partition, one]) => {
        if (one === UNKNOWN) return []
        // A group that was reset or restored since has met fewer records. The others may run again, and must not be lost.
        const met = Math.min(one.next, takeOver.met[partition]!)
        return [
          [
            partition,
            { met, end: one.listedEnd, records: new Map(one.records.map(own => [own.offset, own])) },
          ] as const,
        ]
      }),
    )
  }

  /** Returns the offset from which on a partition is worth reading. */
  firstOpen(partition: number, next: number): number {
    const listed = this.#listed.get(partition)
    if (listed === undefined) return next
    const [first = listed.end] = listed.records.keys()
    return Math.max(next, Math.min(first, listed.met))
  }

  /** Undefined: it is no old record. */
  standingOf(record: Position & { readonly timestamp: number }): Standing | undefined {
    const { partition, offset } = record
    const { met, ends, removed } = this.#takeOver
    if (offset >= (ends[partition] ?? 0)) return undefined
    if (this.#wasTakenIn(record, record.timestamp)) return 'finished'
    if (offset >= met[partition]!) return removed[partition]!.includes(offset) ? 'finished' : 'unmet'
    const listed = this.#listed.get(partition)
    if (listed !== undefined && offset >= listed.met) return 'unmet'
    if (listed === undefined || offset >= listed.end) return 'wait'
    return listed.records.get(offset) ?? 'finished'
  }
}

/** Resolves with where the cursor begins. Throws a `DmqError` if that is not known now. */
export async function beginTakeOver(
  store: Store,
  topic: Topic,
): Promise<{ readonly next: number[]; readonly takeOver: TakeOver }> {
  const all = await askAll(store, topic, { max: 0, forgets: false })
  return {
    next: all.map(({ listedEnd }) => listedEnd),
    takeOver: {
      met: all.map(({ next }) => next),
      ends: all.map(({ end, next }) => Math.max(end, next)),
      removed: all.map(({ removed }) => removed),
    },
  }
}

/** `max`: the most records that the round takes of a partition. */
export async function oldRecordsAt(
  store: Store,
  topic: Topic,
  { next, takeOver }: { readonly next: Offsets; readonly takeOver: TakeOver },
  max: number,
): Promise<OldRecords> {
  const open = [...next.entries()].filter(([partition, from]) => from < (takeOver.met[partition] ?? 0))
  const results = await ask(store, topic, open, { max, forgets: false })
  const answers = new Map(open.map(([partition], i) => [partition, results[i]!]))
  return new OldRecords(takeOver, answers, takenInBy(await intakeRowOf(store)))
}

/** Resolves with false once the group writes no further dead letter. Throws a `DmqError` if that is not known now. */
export async function mayDieOnTopic(store: Store, topic: Topic): Promise<boolean> {
  const all = await askAll(store, topic, { max: 0, forgets: false })
  return all.some(({ dying }) => dying > 0)
}

/** Frees what only the take-over has needed. The cursor must be committed behind all old records. */
export async function endTakeOver(store: Store, topic: Topic): Promise<void> {
  await askAll(store, topic, { max: 0, forgets: true })
  await forgetOldRecords(store)
}

type Wanted = { readonly max: number; readonly forgets: boolean }

async function askAll(store: Store, topic: Topic, wanted: Wanted): Promise<OldPartition[]> {
  const partitions = Array.from(topic.rows, (_, partition) => [partition, 0] as const)
  const results = await ask(store, topic, partitions, wanted)
  if (!results.includes(UNKNOWN)) return results as OldPartition[]
  throw new DmqError(
    'LEADER_NOT_AVAILABLE',
    `the leader of ${topic.name}-${results.indexOf(UNKNOWN)}, or the coordinator of ${store.queue}, does not say which records are unfinished`,
  )
}

async function ask(
  store: Store,
  { id: topicId }: Topic,
  from: readonly (readonly [partition: number, offset: number])[],
  wanted: Wanted,
): Promise<(OldPartition | Unknown)[]> {
  const row = await intakeRowOf(store)
  const ends = new Map(row?.topicId === topicId ? row.ends : [])
  const asked = from.map(([partition, offset]) => ({
    topicId,
    partition,
    from: offset,
    takenInEnd: ends.get(partition) ?? 0,
  }))
  const subject = { group: store.queue, schedule: store.queueLog.hosted.topicId, round: row?.round ?? -1 }
  return store.broker.peerClient.askLeaders(asked, {
    message: messages.listOldRecords,
    requestOf: partitions => ({ ...subject, ...wanted, partitions }),
    resultsOf: ({ partitions }) => partitions.map(one => (one.next < 0 ? UNKNOWN : one)),
    ifDeleted: UNKNOWN,
    timeoutMs: 0,
    isPartial: true,
  })
}
