import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { Broker } from '../../broker/broker.ts'
import { checkFinished } from './finished-jobs.ts'
import { stateOfKind } from './own-records.ts'
import { Routine } from './routine.ts'
import type { ScheduleLeader } from './schedule-leader.ts'
import { CHECK_MS, type IdVerdict, positionsIn, verdictOf } from './unique-rules.ts'

/** A marker that is due takes no id, only room. So many share a sweep. */
const SWEEP = { everyMs: 1_000, markers: 4_000 }
const UNREADABLE_RETRY_MS = 60_000
/** A send whose response was lost is repeated within this time, and is recognised by the marker of its job. */
const REPEAT_MS = 30_000

type MarkerTable = 'timedIds' | 'idsUntilDone'

/** Judges the markers of one schedule, and deletes those whose ids are free. */
export class Markers {
  readonly #broker: Broker
  readonly #schedule: ScheduleLeader
  readonly #isRoomShort: () => boolean
  readonly #sweeps: Routine

  /** While `isRoomShort`, markers of `untilDone` are checked before their time. */
  constructor(broker: Broker, schedule: ScheduleLeader, isRoomShort: () => boolean) {
    this.#broker = broker
    this.#schedule = schedule
    this.#isRoomShort = isRoomShort
    this.#sweeps = new Routine(
      broker.expiryClock,
      () => this.#sweep(),
      () => this.watch(),
    )
  }

  /** Resolves with a verdict on the id of each record that is a marker, by its offset. */
  async judge(records: ReadonlyMap<number, KeyAndValue>): Promise<Map<number, IdVerdict>> {
    const { now } = this.#schedule
    const markers = [...records].flatMap(([at, record]) => {
      const state = stateOfKind('marker', record)
      return state === null ? [] : [{ ...state, id: record.key!, at }]
    })
    const untilDone = markers.filter(({ forMs }) => forMs === null)
    const finished = await checkFinished(this.#broker, this.#schedule, untilDone, positionsIn)
    return new Map(markers.map(marker => [marker.at, verdictOf(marker, finished.get(marker), now)]))
  }

  /** To be called when there may be a first marker. */
  watch(): void {
    const schedule = this.#schedule
    if (schedule.markers > 0 && schedule.isLoaded && schedule.isOurs) this.#sweeps.runWithin(SWEEP.everyMs)
  }

  stop(): void {
    this.#sweeps.stop()
  }

  async #sweep(): Promise<void> {
    const schedule = this.#schedule
    for (const table of ['timedIds', 'idsUntilDone'] as const)
      while ((await this.#check(table, schedule.now)) !== null);
    // Those that are unfinished go to the end of the line, so the next sweep looks at others.
    while (this.#isRoomShort() && (await this.#check('idsUntilDone', schedule.now + CHECK_MS - REPEAT_MS)));
  }

  /** Deletes markers whose ids are free, the oldest first, while room is needed. It looks at each once at most. */
  async free(isNeeded: () => boolean): Promise<void> {
    const schedule = this.#schedule
    while (isNeeded() && (await this.#check('timedIds', schedule.now)) !== null);
    for (let left = schedule.idsUntilDone.size; left > 0 && isNeeded(); left -= SWEEP.markers)
      await this.#check('idsUntilDone', Number.POSITIVE_INFINITY)
  }

  /** Checks the first markers that are due by a time. Resolves with how many it has deleted; null: none is due. */
  async #check(table: MarkerTable, dueBy: number): Promise<number | null> {
    const schedule = this.#schedule
    const { first } = schedule[table]
    if (!schedule.isLoaded || !schedule.isWritable || first === undefined || first.due > dueBy) return null
    const due = schedule[table]
      .inOrder()
      .take(SWEEP.markers)
      .filter(({ due }) => due <= dueBy)
      .toArray()
    const records = await schedule.recordsOf(due)
    const verdicts = await this.judge(records)

    const tombstones: KeyAndValue[] = []
    const nextCheck = schedule.now + (table === 'timedIds' ? UNREADABLE_RETRY_MS : CHECK_MS)
    for (const { id, offset } of due) {
      if (!schedule.isCurrent({ id, offset, table })) continue
      if (verdicts.get(offset) === 'free') tombstones.push({ key: records.get(offset)!.key, value: null })
      else schedule[table].set({ id, offset, due: nextCheck })
    }
    schedule.appendAll(tombstones)
    await nextTurn(this.#broker.clock)
    return tombstones.length
  }
}
