import { isDeepStrictEqual } from 'node:util'
import { DmqError } from 'dmq-wire/base/errors'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idHash } from '../log/id-hash.ts'
import {
  type Delivered,
  type MarkerState,
  NO_VALUE,
  parseRepeatName,
  type RepeatState,
  repeatKeyOf,
  stateIn,
  stateOfKind,
  withState,
} from '../log/own-records.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'
import {
  afterDefinition,
  afterDelivery,
  afterPause,
  afterSkip,
  afterStop,
  hasHadRequest,
  type Settings,
  withExtraRun,
} from './repeat-rules.ts'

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

/** Names a repeating job. `version`: an end of the log. If a client has changed this name since, the request may be a late original, and is refused. */
export type Named = { readonly name: string; readonly version: number | undefined }

/** Where a job is stored, or would be. `stopped`: what a stop has left of it. */
type Slot = { readonly key: Buffer; readonly known: Repeat | null; readonly stopped: MarkerState | null }
/** Returns the next record of the job, or why there is none. */
type Decide = (slot: Slot) => Exclude<RepeatResult, 'changed'> | KeyAndValue

/** The repeating jobs of one queue. Each is one record, which has its next time. Its successor is written in the commit that adds a run. */
export class RepeatingJobs {
  /** Runs that were left out here, since the one before was unfinished. */
  skipped = 0
  readonly #queueLog: QueueLogLeader
  /** By name: the offset of the last record that a client has asked for. Any other name has none after `#forgottenUpTo`. */
  readonly #changedAt = new Map<string, number>()
  #forgottenUpTo: number
  /** Keys, as text. */
  readonly #skipping = new Set<string>()

  constructor(queueLog: QueueLogLeader) {
    this.#queueLog = queueLog
    this.#forgottenUpTo = queueLog.hosted.end - 1
  }

  /** The names of some whose last run was skipped. */
  get skipping(): string[] {
    for (const key of this.#skipping)
      if (!Number.isFinite(this.#queueLog.repeats.get(idHash(Buffer.from(key)))?.due))
        this.#skipping.delete(key)
    return Array.from(this.#skipping, key => parseRepeatName(Buffer.from(key)).toString())
  }

  /** An unchanged definition writes nothing. */
  define(
    name: string,
    { record, ...settings }: Definition,
    version: number | undefined,
    spaceOf: () => number,
  ): Promise<RepeatResult> {
    const queueLog = this.#queueLog
    return this.#change({ name, version }, ({ key, known, stopped }) => {
      if (known === null && ((stopped === null && spaceOf() <= 0) || queueLog.repeats.size >= REPEATS_MAX))
        return 'noRoom'
      const state = afterDefinition(known?.state ?? stopped, settings, queueLog.now)
      if (typeof state === 'string') throw new DmqError('INVALID_REQUEST', state)
      const isUnchanged =
        known !== null &&
        isDeepStrictEqual(known.state.timing, settings.timing) &&
        known.state.overlap === settings.overlap &&
        isDeepStrictEqual(deliveredForm(known.record), deliveredForm({ ...record, key }))
      return isUnchanged ? 'unchanged' : withState({ ...record, key }, state)
    })
  }

  stop(named: Named): Promise<RepeatResult> {
    const queueLog = this.#queueLog
    return this.#change(named, ({ key, known }) => {
      if (known === null) return 'missing'
      const marker = afterStop(known.state, queueLog.now)
      return marker === null ? { key, value: null } : withState({ key, value: NO_VALUE }, marker)
    })
  }

  pause(named: Named, isPaused: boolean): Promise<RepeatResult> {
    return this.#change(named, ({ known }) => {
      if (known === null) return 'missing'
      if (isPaused === (known.state.isPaused ?? false)) return 'unchanged'
      return withState(known.record, afterPause(known.state, isPaused, this.#queueLog.now))
    })
  }

  runNow(named: Named, requestId: string): Promise<RepeatResult> {
    return this.#change(named, ({ known }) => {
      if (known === null) return 'missing'
      const { record, state } = known
      if (hasHadRequest(state, requestId)) return 'unchanged'
      return withState(record, withExtraRun(state, requestId, this.#queueLog.now))
    })
  }

  async #change(named: Named, decide: Decide): Promise<RepeatResult> {
    const queueLog = this.#queueLog
    const { name, version } = named
    const key = repeatKeyOf(name)
    const id = idHash(key)
    const records = await queueLog.recordsOf([queueLog.find(id) ?? []].flat())
    const entry = queueLog.find(id)
    const record = entry && records.get(entry.offset)
    if ((entry !== undefined && record === undefined) || !queueLog.isWritable) return UNKNOWN

    const state = record && stateIn(record)
    const slot = {
      key,
      known: state?.kind === 'repeat' ? { record: record!, state } : null,
      stopped: state?.kind === 'marker' ? state : null,
    }
    const decision = decide(slot)
    if (typeof decision === 'string') return (await queueLog.confirm(false)) ? decision : UNKNOWN
    if (version !== undefined && (this.#changedAt.get(name) ?? this.#forgottenUpTo) >= version)
      return (await queueLog.committed()) ? 'stale' : UNKNOWN
    this.#noteChange(name)
    return queueLog.appendAll([decision]) && (await queueLog.committed()) ? 'changed' : UNKNOWN
  }

  #noteChange(name: string): void {
    const { end } = this.#queueLog.hosted
    if (this.#changedAt.size === CHANGES_KEPT) {
      this.#changedAt.clear()
      this.#forgottenUpTo = end - 1
    }
    this.#changedAt.set(name, end)
  }

  /** Yields the one of a name, or all whose hashes follow `after`, in the order of these. Null ends it: one cannot be read now. */
  async *list(
    name: string | undefined,
    after: number,
  ): AsyncGenerator<(Repeat & { readonly hash: number }) | null> {
    const { repeats } = this.#queueLog
    const wanted =
      name === undefined
        ? [...repeats.all()].filter(({ id }) => id[0] > after)
        : [repeats.get(idHash(repeatKeyOf(name))) ?? []].flat()
    wanted.sort((a, b) => a.id[0] - b.id[0])
    for (let i = 0; i < wanted.length; i += READ_AT_ONCE) {
      // Compaction may remove a record as soon as a run has written the next.
      const some = wanted.slice(i, i + READ_AT_ONCE).flatMap(({ id }) => repeats.get(id) ?? [])
      const records = await this.#queueLog.recordsOf(some)
      for (const { id, offset } of some) {
        const record = records.get(offset)
        if (record === undefined) return yield null
        yield { record, state: stateOfKind('repeat', record)!, hash: id[0] }
      }
    }
  }

  /** Returns the record that follows a run. `position` null: the run was skipped. */
  afterRun({ record, state }: Repeat, position: Delivered | null): KeyAndValue {
    const { now } = this.#queueLog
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
