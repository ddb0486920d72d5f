import { commandLine } from 'dmq-wire/base/command-line'
import { sleep } from '../../shared/io/clock.ts'
import { isOutputOf } from '../../shared/metadata/queue-outputs.ts'
import { scheduleTargetOf } from '../../shared/metadata/schedule-topic.ts'
import { QUEUE_OUTPUTS, QUEUE_TOPIC } from '../../shared/metadata/topic-config.ts'
import type { BackupRepairer } from './backup-repairer.ts'
import { nameOf, type Source, type Target } from './ends.ts'
import type { TimeSpan } from './inexact-times.ts'
import type { CopyOptions } from './options.ts'
import type { Outages } from './outages.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { PAUSE_MS } from './patience.ts'
import type { PlannedTopic, Planner } from './planner.ts'
import { mayLackTombstones } from './topic-plan.ts'

const NEVER = Number.NEGATIVE_INFINITY

type Parts = {
  readonly source: Source
  readonly target: Target
  readonly planner: Planner
  readonly outages: Outages
  readonly repairer: BackupRepairer
  readonly options: CopyOptions
  /** Looks at the source again. */
  readonly look: () => Promise<void>
}

/** The schedule may be copied up to `limit` when the partitions of its targets, by their names, are copied up to `ends`. */
type Step = { readonly limit: number; readonly ends: ReadonlyMap<string, readonly number[]> }

type Progress = {
  readonly firstSeenAt: number
  /** When this run last knew that the copy lacks no tombstone. */
  wholeAt: number
  /** True: this round has read the backup's files again. With a short delete.retention.ms it could do so without end. */
  isRenewed: boolean
  /** A backup is known to have no record before this offset. */
  start: number
  limit: number
  step: Step | null
}

/**
 * What a schedule needs beyond other topics. Its tombstones say which jobs are gone, so two things must hold whenever the copy
 * ends: it has no tombstone of a job that the copy of the target lacks, and no job whose tombstone it can no longer get.
 */
export class QueueLogCopy {
  readonly #parts: Parts
  readonly #all = new WeakMap<PartitionCopy, Progress>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get #schedules(): { topic: PlannedTopic; copy: PartitionCopy; progress: Progress }[] {
    const { planner, options } = this.#parts
    return planner.topics.filter(isQueueLog).map(topic => {
      const copy = topic.partitions[0]!
      if (!this.#all.has(copy))
        this.#all.set(copy, {
          firstSeenAt: options.clock.epoch(),
          wholeAt: NEVER,
          isRenewed: false,
          start: 0,
          limit: 0,
          step: null,
        })
      return { topic, copy, progress: this.#all.get(copy)! }
    })
  }

  /**
   * Returns its own topic and those to which its jobs publish, if they are copied. A cursor must not pass the copy of its topic either. One that is
   * a schedule itself does not count, or two could wait for each other.
   */
  #targetsOf({ facts }: PlannedTopic): PlannedTopic[] {
    const { planner } = this.#parts
    const own = planner.topic(facts.config[QUEUE_TOPIC] || scheduleTargetOf(facts)!)
    const outputs = facts.config[QUEUE_OUTPUTS]
      ? planner.topics.filter(one => one !== own && isOutputOf(facts.config, one.source.name))
      : []
    return [...(own === undefined ? [] : [own]), ...outputs].filter(one => !isQueueLog(one))
  }

  /** To be called after each look at the source, before anything is copied. */
  restrict(): void {
    for (const { topic, copy, progress } of this.#schedules) {
      copy.limit = this.#targetsOf(topic).length === 0 ? Number.POSITIVE_INFINITY : progress.limit
      // It stops before the hole, so that every later run stops there too.
      const { source, target, options } = this.#parts
      if (source.isCluster && options.until !== undefined)
        copy.holeFault = () =>
          'the source has compacted it, so with --until jobs would be missing or run again. Restore a backup to that time'
      else if (target.isCluster)
        copy.holeFault = lastAt =>
          this.#isOutdated(topic, copy, lastAt ?? NEVER)
            ? `the source has compacted it, and its copy may have stood for longer than its delete.retention.ms. Jobs that were delivered or cancelled since would come back. ${anew(copy)}`
            : null
    }
  }

  /** `lastAt`: a time before which the source has written nothing that the copy lacks. */
  #isOutdated({ facts, before }: PlannedTopic, copy: PartitionCopy, lastAt = NEVER): boolean {
    // A backup does not change while it is read.
    if (copy.wasEmpty && !this.#parts.source.isCluster) return false
    const { firstSeenAt, wholeAt } = this.#all.get(copy)!
    const since = Math.max(lastAt, wholeAt, before?.copiedAt ?? NEVER, copy.wasEmpty ? firstSeenAt : NEVER)
    return mayLackTombstones(facts.config, since, this.#parts.options.clock.epoch())
  }

  /** By their names at the target, the times of which this round has missed records. Until a copy is whole, more may turn out to be. */
  get inexactTimes(): Map<string, TimeSpan> {
    const now = this.#parts.options.clock.epoch()
    return new Map(
      this.#schedules.flatMap(({ copy: { into, missedAfter, newest, isWhole } }) => {
        const to = isWhole ? (newest ?? now) : Math.max(newest ?? now, now)
        return missedAfter === null ? [] : [[into, { from: missedAfter, to }]]
      }),
    )
  }

  /** Ends a round, which began at this time. */
  endRound(at: number): void {
    for (const { copy, progress } of this.#schedules) {
      if (copy.isWhole) progress.wholeAt = at
      progress.isRenewed = false
    }
  }

  /**
   * To be called when nothing more can be copied. Returns whether that has changed. A job reaches its target before its
   * tombstone is written. So a later look than the one that has shown the tombstone shows the job.
   */
  async advance(): Promise<boolean> {
    const held = this.#schedules.filter(({ copy }) => copy.isHeld)
    const fresh = held.filter(({ progress }) => progress.step === null)
    if (fresh.length > 0) {
      const limits = fresh.map(({ copy }) => copy.source.end)
      await this.#lookAtTargets(fresh.map(({ topic }) => topic))
      let hasStep = false
      for (const [i, { topic, progress }] of fresh.entries()) {
        const shown = this.#targetsOf(topic).map(({ source }) => source)
        if (shown.some(({ partitions }) => partitions.some(({ away }) => away !== undefined))) continue
        const ends = new Map(
          shown.map(({ name, partitions }) => [name, partitions.map(({ written }) => written)]),
        )
        progress.step = { limit: limits[i]!, ends }
        hasStep = true
      }
      if (hasStep) return true
    }

    const awaited: PlannedTopic[] = []
    let hasMoved = false
    for (const { topic, copy, progress } of held) {
      const { step } = progress
      if (step === null) continue
      const { outages, options } = this.#parts
      const behind = this.#targetsOf(topic).flatMap(({ source, partitions }) =>
        partitions.filter(
          ({ partition, end, isWhole, isAtUntil }) =>
            !isWhole || (!isAtUntil && end! < (step.ends.get(source.name)?.[partition] ?? 0)),
        ),
      )
      const subject = { key: `${copy.topic} waits`, text: `${nameOf(copy)} is not copied` }
      if (behind.length === 0) {
        outages.end(subject)
        Object.assign(progress, { limit: step.limit, step: null })
        hasMoved = true
      } else if (behind.every(({ isWhole }) => isWhole)) {
        const why = `jobs that it has delivered may lie behind an open transaction in ${nameOf(behind[0]!)}`
        if (outages.fail(subject, why)) awaited.push(topic)
      } else if (behind.some(({ needsLook }) => !needsLook))
        options.tell(`${nameOf(copy)}: it waits for the copy of its target, or a job could be in neither`)
    }
    this.restrict()
    if (hasMoved || awaited.length === 0) return hasMoved
    await sleep(this.#parts.options.clock, PAUSE_MS)
    await this.#lookAtTargets(awaited)
    return true
  }

  #lookAtTargets(schedules: readonly PlannedTopic[]): Promise<void> {
    for (const topic of schedules)
      for (const copy of this.#targetsOf(topic).flatMap(({ partitions }) => partitions)) copy.beginRound()
    return this.#parts.look()
  }

  /** A cluster's copy is left to its user to delete. A backup cannot lose just one topic, so it is read again from the source. */
  async dropGoneJobs(): Promise<void> {
    const { target, repairer } = this.#parts
    for (const { topic, copy, progress } of this.#schedules.filter(({ copy }) => copy.isWhole)) {
      // A purge writes no tombstones: it moves the start of the log.
      const { start, end } = copy.source
      if (target.isCluster) {
        if ((copy.start ?? start) < start)
          copy.stop(`the source has purged jobs that the copy has. ${anew(copy)}`)
      } else if (!progress.isRenewed && this.#isOutdated(topic, copy)) {
        if (await repairer.renew(copy, end)) Object.assign(progress, { isRenewed: true, start })
      } else if (progress.start < start && (await repairer.renew(copy, start))) progress.start = start
    }
  }
}

function anew({ into }: PartitionCopy): string {
  return `To copy it again, run at the target: ${commandLine('topic delete', [into], { '--yes': true })}. Then run this again`
}

function isQueueLog({ facts }: PlannedTopic): boolean {
  return scheduleTargetOf(facts) !== null
}
