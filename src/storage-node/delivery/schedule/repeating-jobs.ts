import { isDeepStrictEqual } from 'node:util'
import { DmqError } from '../../../shared/base/errors.ts'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob, IdHash } from '../../queues/due-table.ts'
import { idHash } from './id-hash.ts'
import {
  type Delivered,
  type MarkerState,
  NO_VALUE,
  type RepeatState,
  repeatKeyOf,
  repeatNameIn,
  sharedRepeatKeyOf,
  stateIn,
  stateOfKind,
  withState,
} from './own-records.ts'
import {
  afterDefinition,
  afterDelivery,
  afterPause,
  afterSkip,
  afterStop,
  type Settings,
  withExtraRun,
} from './repeat-rules.ts'
import type { ScheduleLeader } from './schedule-leader.ts'

/** A list looks at all of them for each page. */
export const REPEATS_MAX = 100_000
/** The leader remembers the last change of this many names. */
const CHANGES_KEPT = 100_000
const SKIPPING_NAMED = 10
const READ_AT_ONCE = 100

export type Definition = Settings & {
  readonly record: Omit<KeyAndValue, 'key'>
}
export type Repeat = { readonly record: ReadRecord; readonly state: RepeatState }

/**
 * Names a repeating job. `queue` null: the request does not say whose it means. Undefined: that of
 * the queue with the name of the target. `version`: an end of the log. If a client has changed this name since, the request may be a late
 * original, and is refused.
 */
export type Named = {
  readonly name: string
  readonly queue: string | null | undefined
  readonly version: number | undefined
}

/** Where a job is stored, or would be. `stopped`: what a stop has left of it. */
type Slot = { readonly key: Buffer; readonly known: Repeat | null; readonly stopped: MarkerState | null }
/** Returns the next record of the job, or why there is none. */
type Decide = (slot: Slot) => Exclude<RepeatResult, 'changed'> | KeyAndValue

/** The repeating jobs of one schedule. Each is one record, which has its next time. The scheduler writes its successor with each run. */
export class RepeatingJobs {
  /** Runs that were left out here, since the one before was unfinished. */
  skipped = 0
  readonly #schedule: ScheduleLeader
  readonly #roundEnd: () => Promise<unknown>
  /** By name: the offset of the last record that a client has asked for. Any other name has none after `#forgottenUpTo`. */
  readonly #changedAt = new Map<string, number>()
  #forgottenUpTo: number
  /** Keys, as text. */
  readonly #skipping = new Set<string>()

  /** `roundEnd` resolves when the present round of the scheduler is over. */
  constructor(schedule: ScheduleLeader, roundEnd: () => Promise<unknown>) {
    this.#schedule = schedule
    this.#roundEnd = roundEnd
    this.#forgottenUpTo = schedule.held.end - 1
  }

  /** The names of some whose last run was skipped. */
  get skipping(): string[] {
    for (const key of this.#skipping)
      if (!Number.isFinite(this.#schedule.repeats.get(idHash(Buffer.from(key)))?.due))
        this.#skipping.delete(key)
    return Array.from(this.#skipping, key => repeatNameIn(Buffer.from(key)).toString())
  }

  /** An unchanged definition writes nothing. */
  define(
    name: string,
    { record, ...settings }: Definition,
    version: number | undefined,
    roomOf: () => number,
  ): Promise<RepeatResult> {
    const schedule = this.#schedule
    return this.#change({ name, queue: settings.queue, version }, ({ key, known, stopped }) => {
      if (known === null && ((stopped === null && roomOf() <= 0) || schedule.repeats.size >= REPEATS_MAX))
        return 'noRoom'
      const state = afterDefinition(known?.state ?? stopped, settings, schedule.now)
      if (typeof state === 'string') throw new DmqError('INVALID_REQUEST', state)
      const isUnchanged =
        known !== null &&
        isDeepStrictEqual(known.state.timing, settings.timing) &&
        known.state.overlap === settings.overlap &&
        known.state.queue === settings.queue &&
        isDeepStrictEqual(deliveredForm(known.record), deliveredForm({ ...record, key }))
      return isUnchanged ? 'unchanged' : withState({ ...record, key }, state)
    })
  }

  stop(named: Named): Promise<RepeatResult> {
    const schedule = this.#schedule
    return this.#change(named, ({ key, known }) => {
      if (known === null) return 'missing'
      const marker = afterStop(known.state, schedule.now)
      return marker === null ? { key, value: null } : withState({ key, value: NO_VALUE }, marker)
    })
  }

  pause(named: Named, isPaused: boolean): Promise<RepeatResult> {
    return this.#change(named, ({ known }) => {
      if (known === null) return 'missing'
      if (isPaused === (known.state.isPaused ?? false)) return 'unchanged'
      return withState(known.record, afterPause(known.state, isPaused, this.#schedule.now))
    })
  }

  runNow(named: Named, requestId: string): Promise<RepeatResult> {
    return this.#change(named, ({ known }) => {
      if (known === null) return 'missing'
      const { record, state } = known
      if (state.extra?.requestId === requestId) return 'unchanged'
      return withState(record, withExtraRun(state, requestId, this.#schedule.now))
    })
  }

  /** Queues on one topic share their schedule. The first to use a name has the plain key, and each other one a key of its own. */
  #slotIn({ name, queue }: Named, own: ReadRecord | undefined, plain: ReadRecord | undefined): Slot {
    const schedule = this.#schedule
    const holder = plain === undefined ? null : stateIn(plain)
    const isForeign =
      queue !== null &&
      holder !== null &&
      holder.kind !== 'batch' &&
      schedule.ownerOf(holder) !== schedule.ownerOf({ queue })
    const isShared = own !== undefined || isForeign
    const record = isShared ? own : plain
    const state = record === undefined ? null : stateIn(record)
    return {
      key: isShared ? sharedRepeatKeyOf(name, queue ?? undefined) : repeatKeyOf(name),
      known: state?.kind === 'repeat' ? { record: record!, state } : null,
      stopped: state?.kind === 'marker' ? state : null,
    }
  }

  async #change(named: Named, decide: Decide): Promise<RepeatResult> {
    const schedule = this.#schedule
    const { name, version } = named
    const ids = idsOf(name, named.queue ?? undefined)
    // A round writes the next time only if the record is still the last. Written again now, the old time would run twice.
    if (ids.some(id => schedule.pending.hasJob(schedule.find(id)?.offset ?? -1))) await this.#roundEnd()
    const records = await schedule.recordsOf(ids.flatMap(id => schedule.find(id) ?? []))
    const entries = ids.map(id => schedule.find(id))
    if (entries.some(entry => entry !== undefined && !records.has(entry.offset)) || !schedule.isWritable)
      return UNKNOWN

    const [own, plain] = entries.map(entry => entry && records.get(entry.offset))
    const slot = this.#slotIn(named, own, plain)
    const decision = decide(slot)
    if (typeof decision === 'string') return (await schedule.confirm(false)) ? decision : UNKNOWN
    if (schedule.pending.hasJob(slot.known?.record.offset ?? -1)) return UNKNOWN
    if (version !== undefined && (this.#changedAt.get(name) ?? this.#forgottenUpTo) >= version)
      return (await schedule.committed()) ? 'stale' : UNKNOWN
    this.#noteChange(name)
    return schedule.appendAll([decision]) && (await schedule.committed()) ? 'changed' : UNKNOWN
  }

  #noteChange(name: string): void {
    const { end } = this.#schedule.held
    if (this.#changedAt.size === CHANGES_KEPT) {
      this.#changedAt.clear()
      this.#forgottenUpTo = end - 1
    }
    this.#changedAt.set(name, end)
  }

  /** Yields the one of a name, or all whose hashes follow `after`, in the order of these. Null ends it: one cannot be read now. */
  async *list(
    { name, queue }: { readonly name?: string | undefined; readonly queue?: string | undefined },
    after: number,
  ): AsyncGenerator<(Repeat & { readonly hash: number }) | null> {
    const { repeats } = this.#schedule
    const wanted =
      name === undefined
        ? [...repeats.all()].filter(({ id }) => id[0] > after)
        : idsOf(name, queue)
            .flatMap(id => repeats.get(id) ?? [])
            .slice(0, 1)
    wanted.sort((a, b) => a.id[0] - b.id[0])
    for (let i = 0; i < wanted.length; i += READ_AT_ONCE) {
      // Compaction may remove a record as soon as a run has written the next.
      const some = wanted.slice(i, i + READ_AT_ONCE).flatMap(({ id }) => repeats.get(id) ?? [])
      const records = await this.#schedule.recordsOf(some)
      for (const { id, offset } of some) {
        const record = records.get(offset)
        if (record === undefined) return yield null
        yield { record, state: stateOfKind('repeat', record)!, hash: id[0] }
      }
    }
  }

  /** Writes again those that lie before an offset, so that the log can be deleted up to there. Resolves with whether that is done. */
  async moveBehind(offset: number): Promise<boolean> {
    const schedule = this.#schedule
    const before = (): DueJob[] =>
      schedule.repeats
        .all()
        .filter(entry => entry.offset < offset)
        .toArray()
    const entries = before()
    for (let i = 0; i < entries.length; i += READ_AT_ONCE) {
      const records = await schedule.recordsOf(entries.slice(i, i + READ_AT_ONCE))
      const still = [...records.values()].filter(
        ({ key, offset }) =>
          schedule.repeats.get(idHash(key!))?.offset === offset && !schedule.pending.hasJob(offset),
      )
      if (!schedule.appendAll(still.map(({ key, value, headers }) => ({ key, value, headers })))) return false
    }
    return before().length === 0 && schedule.committed()
  }

  /** Returns the record that follows a run. `position` null: the run was skipped. */
  afterRun({ record, state }: Repeat, position: Delivered | null): KeyAndValue {
    const { now } = this.#schedule
    const key = record.key!.toString()
    if (position !== null) {
      this.#skipping.delete(key)
      return withState(record, afterDelivery(state, position, now))
    }
    this.skipped += 1
    if (this.#skipping.size < SKIPPING_NAMED) this.#skipping.add(key)
    return withState(record, afterSkip(state, now))
  }
}

/** A job is under one of these. */
function idsOf(name: string, queue: string | undefined): IdHash[] {
  return [sharedRepeatKeyOf(name, queue), repeatKeyOf(name)].map(idHash)
}
