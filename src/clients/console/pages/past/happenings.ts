import type { Static } from 'typebox'
import type { HistorySchema } from '../../../../shared/protocol/rest/history-schemas.ts'
import type { Election } from '../../../../shared/protocol/rest/overview-schemas.ts'
import { href } from '../../state/route.ts'
import { span } from '../../text/numbers.ts'

export type HistoryView = Static<typeof HistorySchema>
export type Entry = HistoryView['entries'][number]

/** A change of the metadata, or an election. */
export type Happening = {
  readonly id: string
  readonly version: number
  readonly time: number
  readonly text: string
  /** The page that tells more. */
  readonly address: string
  readonly entry?: Entry
  readonly election?: Election
}

export function replayOf({ lastHeardAt, electedAt }: Election): string {
  return replaySince(lastHeardAt ?? electedAt)
}

export function replaySince(time: number): string {
  return href(['timeline', 'replay'], { since: new Date(time).toISOString() })
}

/** Returns both in the order of the log, the oldest first. */
export function happenings(entries: readonly Entry[], elections: readonly Election[]): Happening[] {
  const changes = entries.map((entry): Happening => {
    const { version, time, text } = entry
    return { id: `v${version}`, version, time, text, address: href(['timeline'], { open: version }), entry }
  })
  const elected = elections.map((election): Happening => {
    const { term, leader, pauseMs, version, electedAt: time } = election
    const text = `node ${leader} is the controller of term ${term}${pauseMs === null ? '' : `, after a pause of ${span(pauseMs)}`}`
    return { id: `t${term}`, version, time, text, address: replayOf(election), election }
  })
  return [...changes, ...elected].sort((a, b) => a.version - b.version)
}
