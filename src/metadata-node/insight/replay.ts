import { lowerBound } from '../../shared/base/lower-bound.ts'
import type { Election, Step, Steps, VersionTimes } from '../../shared/protocol/rest/overview-schemas.ts'
import type { History } from '../history/history.ts'

const CHANGES_MAX = 200
/** Steps that come with one version: the change, who has it, and then an election that follows it. */
const RANK: Readonly<Record<Step['kind'], number>> = {
  CHANGE: 0,
  APPLIED: 1,
  HEARD: 2,
  LOST: 2,
  CAMPAIGN: 2,
  ELECTED: 2,
}

export type Witnesses = {
  readonly nodeId: number
  readonly history: History
  readonly elections: readonly Election[]
  readonly storage: readonly VersionTimes[]
}

/** Returns what has happened since a time, in the order of the log. Times are by the clocks of several nodes, and need not be in order. */
export function stepsSince(
  since: number,
  { nodeId, history, elections, storage }: Witnesses,
): Omit<Steps, 'version'> {
  const first = lowerBound(history.entries.length, i => history.entries[i]!.time < since)
  const entries = history.entries.slice(first, first + CHANGES_MAX)
  const complete = first + CHANGES_MAX >= history.entries.length
  const last = complete ? Number.POSITIVE_INFINITY : entries.at(-1)!.version
  const steps = [
    ...entries.map(
      ({ time, text, version, statuses }): Step => ({
        time,
        kind: 'CHANGE',
        text,
        version,
        ...(statuses.length > 0 && { statuses: [...statuses] }),
      }),
    ),
    ...storage.flatMap(times => appliedSteps(times, new Set(entries.map(({ version }) => version)))),
    ...elections
      .filter(({ electedAt, version }) => electedAt >= since && version <= last)
      .flatMap(election => electionSteps(election, nodeId)),
  ]
  steps.sort((a, b) => a.version - b.version || RANK[a.kind] - RANK[b.kind] || a.time - b.time)
  return { steps, complete }
}

function appliedSteps({ brokerId, versions }: VersionTimes, told: ReadonlySet<number>): Step[] {
  return versions
    .filter(({ version }) => told.has(version))
    .map(({ version, time }) => ({
      time,
      kind: 'APPLIED',
      text: `broker ${brokerId} has version ${version}`,
      version,
      brokerId,
    }))
}

function electionSteps(election: Election, nodeId: number): Step[] {
  const { term, leader, before, lastHeardAt, lostAt, campaignAt, electedAt, version } = election
  const step = (
    time: number | null,
    kind: Step['kind'],
    controllerId: number | null,
    text: string,
  ): Step[] => (time === null ? [] : [{ time, kind, text, version, controllerId }])
  const isOwn = before === nodeId
  return [
    ...step(
      isOwn ? null : lastHeardAt,
      'HEARD',
      before,
      `node ${nodeId} hears controller ${before} for the last time`,
    ),
    ...step(
      lostAt,
      'LOST',
      null,
      isOwn ? `node ${nodeId} leads no more` : `node ${nodeId} has no controller`,
    ),
    ...step(campaignAt, 'CAMPAIGN', null, `node ${nodeId} asks the others for their votes`),
    ...step(electedAt, 'ELECTED', leader, `node ${leader} is the controller of term ${term}`),
  ]
}
