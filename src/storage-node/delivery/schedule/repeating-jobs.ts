import { isDeepStrictEqual } from 'node:util'
import { DmqError } from '../../../shared/base/errors.ts'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob } from '../../queues/due-table.ts'
import { type Delivered, type RepeatState, repeatKeyOf, repeatNameIn, stateOfKind } from './own-records.ts'
import { afterDefinition, afterDelivery, afterSkip, type Settings, withExtraRun } from './repeat-rules.ts'
import { idHash, type ScheduleLeader } from './schedule-leader.ts'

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

/** `null`: the change stops the job. */
type Decide = (
  known: Repeat | null,
) => Exclude<RepeatResult, 'changed'> | { readonly record: KeyAndValue | null }

/** The repeating jobs of one schedule. Each is one record, which has its next time. The scheduler writes its successor with each run. */
export class RepeatingJobs {
  /** Runs that were left out here, since the one before was unfinished. */
  skipped = 0
  readonly #schedule: ScheduleLeader
  readonly #roundEnd: () => Promise<unknown>
  /** By name: the offset of the last record that a client has asked for. Any other name has none after `#forgottenUpTo`. */
  readonly #changedAt = new Map<string, number>()
  #forgottenUpTo: number
  readonly #skipping = new Set<string>()

  /** `roundEnd` resolves when the present round of the scheduler is over. */
  constructor(schedule: ScheduleLeader, roundEnd: () => Promise<unknown>) {
    this.#schedule = schedule
    this.#roundEnd = roundEnd
    this.#forgottenUpTo = schedule.held.end - 1
  }

  /** The names of some whose last run was skipped. */
  get skipping(): string[] {
    for (const name of this.#skipping)
      if (this.#schedule.repeats.get(idHash(repeatKeyOf(name))) === undefined) this.#skipping.delete(name)
    return [...this.#skipping]
  }

  /** An unchanged definition writes nothing. */
  define(
    name: string,
    { record, ...settings }: Definition,
    version: number | undefined,
    roomOf: () => number,
  ): Promise<RepeatResult> {
    const key = repeatKeyOf(name)
    return this.#change(name, version, known => {
      if (known === null && (roomOf() <= 0 || this.#schedule.repeats.size >= REPEATS_MAX)) return 'noRoom'
      const state = afterDefinition(known?.state ?? null, settings, this.#schedule.now)
      if (typeof state === 'string') throw new DmqError('INVALID_REQUEST', state)
      const isUnchanged =
        known !== null &&
        isDeepStrictEqual(known.state.timing, settings.timing) &&
        known.state.overlap === settings.overlap &&
        known.state.queue === settings.queue &&
        isDeepStrictEqual(deliveredForm(known.record), deliveredForm({ ...record, key }))
      return isUnchanged ? 'unchanged' : { record: this.#schedule.withState({ ...record, key }, state) }
    })
  }

  stop(name: string, version: number | undefined): Promise<RepeatResult> {
    return this.#change(name, version, known => (known === null ? 'missing' : { record: null }))
  }

  runNow(name: string, requestId: string, version: number | undefined): Promise<RepeatResult> {
    return this.#change(name, version, known => {
      if (known === null) return 'missing'
      const { record, state } = known
      if (state.extra?.requestId === requestId) return 'unchanged'
      return { record: this.#schedule.withState(record, withExtraRun(state, requestId, this.#schedule.now)) }
    })
  }

  /** `version`: an end of the log. If a client has changed this name since, the request may be a late original, and is refused. */
  async #change(name: string, version: number | undefined, decide: Decide): Promise<RepeatResult> {
    const schedule = this.#schedule
    const key = repeatKeyOf(name)
    const id = idHash(key)
    let entry = schedule.repeats.get(id)
    // A round writes the next time only if the record is still the last. Written again now, the old time would run twice.
    if (entry !== undefined && schedule.pending.hasJob(entry.offset)) {
      await this.#roundEnd()
      entry = schedule.repeats.get(id)
    }
    const [known = null] = entry === undefined ? [] : await this.#read([entry])
    const isCurrent = schedule.repeats.get(id)?.offset === known?.record.offset
    if (!isCurrent || !schedule.isWritable) return UNKNOWN

    const decision = decide(known)
    if (typeof decision === 'string') return (await schedule.confirm(false)) ? decision : UNKNOWN
    if (schedule.pending.hasJob(entry?.offset ?? -1)) return UNKNOWN
    if (version !== undefined && (this.#changedAt.get(name) ?? this.#forgottenUpTo) >= version)
      return (await schedule.committed()) ? 'stale' : UNKNOWN
    this.#noteChange(name)
    return schedule.appendAll([decision.record ?? { key, value: null }]) && (await schedule.committed())
      ? 'changed'
      : UNKNOWN
  }

  #noteChange(name: string): void {
    const { end } = this.#schedule.held
    if (this.#changedAt.size === CHANGES_KEPT) {
      this.#changedAt.clear()
      this.#forgottenUpTo = end - 1
    }
    this.#changedAt.set(name, end)
  }

  async #read(entries: readonly DueJob[]): Promise<Repeat[]> {
    const records = await this.#schedule.recordsOf(entries)
    return Array.from(records.values(), record => ({ record, state: stateOfKind('repeat', record)! }))
  }

  /** Yields those of a name, or all whose hashes follow `after`, in the order of these. Null ends it: one cannot be read now. */
  async *list(
    name: string | undefined,
    after: number,
  ): AsyncGenerator<(Repeat & { readonly hash: number }) | null> {
    const { repeats } = this.#schedule
    const wanted =
      name === undefined
        ? [...repeats.all()].filter(({ id }) => id[0] > after)
        : [repeats.get(idHash(repeatKeyOf(name))) ?? []].flat()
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
      const all = await this.#read(entries.slice(i, i + READ_AT_ONCE))
      const still = all.filter(
        ({ record }) =>
          schedule.repeats.get(idHash(record.key!))?.offset === record.offset &&
          !schedule.pending.hasJob(record.offset),
      )
      if (!schedule.appendAll(still.map(({ record: { key, value, headers } }) => ({ key, value, headers }))))
        return false
    }
    return before().length === 0 && schedule.committed()
  }

  /** Returns the record that follows a run. `position` null: the run was skipped. */
  afterRun({ record, state }: Repeat, position: Delivered | null): KeyAndValue {
    const { now } = this.#schedule
    const name = repeatNameIn(record.key!).toString()
    if (position !== null) {
      this.#skipping.delete(name)
      return this.#schedule.withState(record, afterDelivery(state, position, now))
    }
    this.skipped += 1
    if (this.#skipping.size < SKIPPING_NAMED) this.#skipping.add(name)
    return this.#schedule.withState(record, afterSkip(state, now))
  }
}
