// What the stages of a purge, a bulk retry or a bulk removal share.

import Type, { type Static } from 'typebox'
import { Boundary, type Relatives, Tally } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { BulkAction, StayingDead } from '../../../shared/protocol/rest/bulk-schemas.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { type DeadFilter, RedrivePlace } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { JobTest } from '../../delivery/job-store/job-filter.ts'
import type { OpenQueue } from '../source.ts'

export type BulkRequest = {
  readonly action: BulkAction
  readonly phases: readonly Phase[]
  readonly filter?: DeadFilter | undefined
  readonly isDryRun?: boolean | undefined
  /** True: a retry sends the dead letter of a job whose record is deleted. */
  readonly append?: boolean | undefined
}

/** How far the leader of the schedule has come. `tally`: what it had done by its last response. */
export const LeaderPlace = Type.Object({
  id: Type.String({ maxLength: 60 }),
  boundary: Boundary,
  tally: Tally,
})
export type LeaderPlace = Static<typeof LeaderPlace>

const Offsets = Type.Array(Type.Integer())

/** How far a change has come. Its client keeps that, so any node can go on. */
export const Cursor = Type.Object({
  stage: Type.Integer({ minimum: 0 }),
  /** The end of the schedule's log at the beginning; -1: it is not known. */
  scheduleEnd: Type.Integer(),
  leader: Type.Optional(LeaderPlace),
  /** In the source of the stage. */
  after: Type.Optional(Type.String()),
  /** By partition, the end of the topic when its stage began; for a retry, when that did. */
  ends: Type.Optional(Offsets),
  /** So many records of jobs that are removed and counted stay in the topic, whose partitions were at their limit. */
  strays: Type.Optional(Type.Integer({ minimum: 0 })),
  /** The sum of the leader epochs at the beginning. Left out: no new leader can spoil the count. */
  epochs: Type.Optional(Type.Integer()),
  redrive: Type.Optional(RedrivePlace),
})
export type Cursor = Static<typeof Cursor>

/** What one request has done. `left`: how many jobs the leader still has to look at. */
export type Done = {
  readonly tally: Tally
  spared: number
  left?: number
  /** Events that are no jobs yet, and are skipped if they match. */
  unread?: number
  relatives?: readonly Relatives[]
  staysDead?: StayingDead
}

export type Bulk = BulkRequest &
  OpenQueue & {
    readonly test: JobTest | null
    /** True for a purge without a filter. It drops ranges of offsets, and reads no record. */
    readonly dropsRanges: boolean
    readonly cursor: Cursor
    readonly done: Done
  }

/** Does one step, and resolves with whether the stage has ended. */
export type Stage = (bulk: Bulk) => Promise<boolean>

/** A step of a source looks at so many jobs, and changes so many of them at once. */
export const PAGE = { jobs: 500, atOnce: 32 }

export function count({ done: { tally } }: Pick<Bulk, 'done'>, phase: Phase, jobs = 1): void {
  if (jobs > 0) tally[phase] = (tally[phase] ?? 0) + jobs
}

export function hasAll({ phases }: BulkRequest, wanted: readonly Phase[]): boolean {
  return wanted.every(phase => phases.includes(phase))
}

/** True if the stage of the topic drops whole ranges. Those cannot tell available from blocked, and have running jobs only with all others. */
export function dropsTopicRanges(bulk: Bulk): boolean {
  const { dropsRanges, phases } = bulk
  const isOfStates =
    !phases.includes('running') && phases.includes('available') === phases.includes('blocked')
  return dropsRanges && (isOfStates || hasAll(bulk, IN_TOPIC))
}

/** The phases of the unfinished jobs that have a record in the topic. */
export const IN_TOPIC = ['available', 'running', 'retrying', 'blocked'] as const
