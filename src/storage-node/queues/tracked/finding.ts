import type { Active, Queued } from './status.ts'

/** What the queue says of a record. */
type RecordFate = 'unknown' | 'waiting' | 'running' | 'finished' | 'dead' | 'lost' | 'accepted'

/**
 * How the queue differs from the status of a job. `accepted`: by a share consumer. `waiting`: no worker holds it.
 * `gone`: the queue is done with its record, and nobody has said that the job succeeded.
 */
export type Finding = 'accepted' | 'dead' | 'waiting' | 'gone'

/** Null: they agree, or nothing is known. */
export function findingOf(status: Queued | Active, fate: RecordFate): Finding | null {
  switch (fate) {
    case 'unknown':
    case 'running':
      return null
    case 'waiting':
      return status.list === 'active' ? 'waiting' : null
    case 'finished':
    case 'lost':
      return 'gone'
    case 'accepted':
    case 'dead':
      return fate
  }
}
