import type { Active, Queued } from './status.ts'

/** What the queue says of a record. */
type RecordFate = 'unknown' | 'waiting' | 'running' | 'finished' | 'dead' | 'lost' | 'accepted'

/**
 * How the queue differs from the status of a job. `accepted`: by a share consumer. `waiting`: no worker holds it.
 * `gone`: the queue is done with its record, and nobody has said that the job succeeded.
 */
export type Finding = 'accepted' | 'dead' | 'waiting' | 'gone'

/**
 * Null: they agree, or nothing is known. `hasSilentEnds`: share consumers use the queue at a level of `metadata.version` that stores no
 * acceptances, so one of them may have finished a record without a trace. Null there: that is not known.
 */
export function findingOf(
  status: Queued | Active,
  fate: RecordFate,
  hasSilentEnds: boolean | null,
): Finding | null {
  switch (fate) {
    case 'unknown':
    case 'running':
      return null
    case 'waiting':
      return status.list === 'active' ? 'waiting' : null
    case 'finished':
      return hasSilentEnds === null ? null : hasSilentEnds ? 'accepted' : 'gone'
    case 'lost':
      return 'gone'
    case 'accepted':
    case 'dead':
      return fate
  }
}
