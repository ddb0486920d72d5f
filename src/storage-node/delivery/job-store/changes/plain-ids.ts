// How a tracked job takes its id from plain ones.
//
// Plain jobs are appended while a transaction waits for its reads. So a transaction only notes the ids that it takes, and looks at
// them again in the turn in which it is appended.

import type { KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import type { Change } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { plainEntryOf } from '../../schedule/id-holders.ts'
import type { Markers } from '../../schedule/markers.ts'
import { NotLeaderOrNotReady } from '../../schedule/not-ready.ts'
import type { ScheduleLeader } from '../../schedule/schedule-leader.ts'
import { tombstone } from '../../schedule/tracked-keys.ts'
import type { IdVerdict } from '../../schedule/unique-rules.ts'

/** `isUnique` false: the job takes the id from whoever has it. */
export type TakenId = {
  readonly id: string
  readonly isUnique: boolean
  readonly markerVerdicts: MarkerVerdicts
}

/** By the offsets of the markers. */
export type MarkerVerdicts = ReadonlyMap<number, IdVerdict>
export const NO_VERDICTS: MarkerVerdicts = new Map()

/** A plain job has taken an id since that was judged. Nothing is stored, so the request can begin again at once. */
export class IdsChanged extends NotLeaderOrNotReady {}

/** Judges the markers that unique adds will meet. That may ask other nodes, which no transaction should wait for. */
export async function judgeMarkers(
  schedule: ScheduleLeader,
  markers: Markers,
  changes: readonly Change[],
): Promise<MarkerVerdicts> {
  const entries = changes
    .flatMap(({ add }) => (add?.id === undefined || (add.reserves ?? 'no') === 'no' ? [] : add.id))
    .flatMap(id => plainEntryOf(schedule, id) ?? [])
    .filter(({ table }) => table !== 'jobs')
  if (entries.length === 0) return NO_VERDICTS
  const verdicts = await markers.judge(await schedule.recordsOf(entries))
  return new Map(entries.map(({ offset }) => [offset, verdicts.get(offset) ?? 'unknown']))
}

/** Returns what plain jobs say about a unique job with this id. */
export function plainVerdictOf(schedule: ScheduleLeader, verdicts: MarkerVerdicts, id: string): IdVerdict {
  const entry = plainEntryOf(schedule, id)
  if (entry === undefined) return 'free'
  const verdict = entry.table === 'jobs' ? 'duplicate' : verdicts.get(entry.offset)
  if (verdict === undefined) throw new IdsChanged()
  return verdict
}

/** Returns the records that end the holds of plain jobs on these ids. They must be appended in the same turn. */
export function tombstonesFor(schedule: ScheduleLeader, taken: readonly TakenId[]): KeyAndValue[] {
  return taken.flatMap(({ id, isUnique, markerVerdicts }) => {
    const entry = plainEntryOf(schedule, id)
    if (entry === undefined) return []
    if (isUnique && markerVerdicts.get(entry.offset) !== 'free') throw new IdsChanged()
    // A job that is due is not replaced: its sender counts on its run.
    return entry.table === 'jobs' && entry.due <= schedule.now ? [] : tombstone(Buffer.from(id))
  })
}
