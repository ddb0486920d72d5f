import type { Soon } from '../../../shared/base/soon.ts'
import { after } from '../../../shared/base/soon.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { LeftLetter } from '../../../shared/protocol/peers/tracked-fields.ts'
import type { FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { JobTimes, TimesByQueue } from '../../queues/job-times.ts'
import { BulkChanges } from '../bulk/bulk-changes.ts'
import { Lists } from '../bulk/lists.ts'
import type { DirectParts } from '../direct/direct-queue.ts'
import { DirectQueue } from '../direct/direct-queue.ts'
import type { FlowsParts } from '../flows/flows.ts'
import { Flows } from '../flows/flows.ts'
import type { MarkerVerdicts } from '../job-store/changes/plain-ids.ts'
import { judgeMarkers, NO_VERDICTS } from '../job-store/changes/plain-ids.ts'
import { JobHistory } from '../job-store/history.ts'
import { Promotion } from '../job-store/promotion.ts'
import { JobSchedulers } from '../job-store/reads/job-schedulers.ts'
import type { StoreParts } from '../job-store/store.ts'
import { Store } from '../job-store/store.ts'
import type { Written } from '../job-store/transaction.ts'
import { keepUp, upkeepMsOf } from '../job-store/upkeep.ts'
import { Migration } from '../migration/migration.ts'
import type { OldLetters } from '../migration/old-letters.ts'
import { OnTopic } from '../on-topic/on-topic.ts'
import type { Markers } from '../schedule/markers.ts'
import type { Routine } from '../schedule/routine.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { Invariants } from './invariants.ts'
import { PresentClients } from './presence.ts'

export type JobLeaderParts = Omit<StoreParts, 'beforeAppend' | 'written'> & {
  readonly writer: TargetWriter
  readonly markers: Markers
  readonly oldLetters: OldLetters
  readonly checksInvariants?: boolean | undefined
  readonly times: TimesByQueue
  readonly direct: Omit<DirectParts, 'times' | 'freeCapacity'>
  readonly flows: Pick<FlowsParts, 'carry' | 'flush' | 'askForCapacity'>
  /** Drops finished jobs of this node's queues until this one has capacity for so many rows, if that can be done. */
  readonly freeCapacity: (rows: number) => Promise<void>
  /** The most that this can free on the node beyond `passingRows`: its markers. */
  readonly freeableRows: () => number
  /** Both tell a queue what no request waits for. */
  readonly followUp: (queue: string, all: readonly FollowUp[]) => void
  readonly dropLetters: (queue: string, all: readonly LeftLetter[]) => Promise<void>
}

/** Wires the rooms that work on the jobs with a status in one schedule, at its leader. `calls.ts` has what can be asked of them. */
export class JobLeader {
  readonly store: Store
  readonly direct: DirectQueue
  readonly flows: Flows
  readonly bulkChanges: BulkChanges
  readonly lists: Lists
  readonly history: JobHistory
  readonly migration: Migration
  readonly jobSchedulers: JobSchedulers
  readonly present = new PresentClients()
  readonly freeCapacity: JobLeaderParts['freeCapacity']
  readonly freeableRows: JobLeaderParts['freeableRows']
  /** The nodes at which readers wait for events. */
  readonly readers = new Set<number>()
  readonly #parts: JobLeaderParts
  readonly promotion: Promotion
  readonly #upkeep: Routine
  readonly #invariants: Invariants | null
  #onTopic: OnTopic | null = null
  #rules: ShareRules

  constructor(schedule: ScheduleLeader, parts: JobLeaderParts) {
    const store = new Store(schedule, {
      ...parts,
      beforeAppend: transaction =>
        after(this.flows.beforeAppend(transaction), () => this.direct.handOut(transaction)),
      written: written => this.#written(written),
    })
    this.store = store
    this.#parts = parts
    this.#rules = store.rules
    this.freeCapacity = parts.freeCapacity
    this.freeableRows = parts.freeableRows
    this.direct = new DirectQueue(store, {
      ...parts.direct,
      freeCapacity: parts.freeCapacity,
      times: this.#times,
    })
    this.flows = new Flows(store, {
      ...parts.flows,
      judgeMarkers: async changes => this.verdictsFor(changes),
      dropLetters: all => parts.dropLetters(store.queue, all),
    })
    this.bulkChanges = new BulkChanges(store)
    this.lists = new Lists(store)
    this.migration = new Migration(store, parts)
    this.history = new JobHistory(store, () => this.flows.ordersDone(), this.migration)
    this.jobSchedulers = new JobSchedulers(store)
    this.promotion = new Promotion(store, () => this.onTopic?.dispatch())
    this.#upkeep = store.routine(parts.broker.expiryClock, () => {
      this.bulkChanges.walks.dropOld()
      this.lists.walks.dropOld()
      return keepUp(store, this.history)
    })
    this.#upkeep.runWithin(0)
    this.#onTopic = this.onTopic
    this.#invariants = parts.checksInvariants ? new Invariants(store, this.direct.locks) : null
  }

  readonly #times = (): JobTimes => this.#parts.times.of(this.store.queue)

  /** Null: the queue has been direct, with no job in its topic, for as long as this node has led it. */
  get onTopic(): OnTopic | null {
    if (this.#onTopic === null && this.store.schedule.isOurs && OnTopic.isNeededBy(this.store))
      this.#onTopic = new OnTopic(this.store, {
        writer: this.#parts.writer,
        times: this.#times,
      })
    return this.#onTopic
  }

  /** Why jobs that are due cannot run; null: they can. */
  get error(): string | null {
    return this.promotion.error ?? this.#onTopic?.error ?? null
  }

  stop(): void {
    this.store.stopRoutines()
    this.direct.stop()
    this.flows.stop()
    this.#wakeReaders()
  }

  metadataChanged(): void {
    this.direct.subscription.metadataChanged()
    this.migration.metadataChanged()
    const before = this.#rules
    this.#rules = this.store.rules
    if (before === this.#rules) return
    this.direct.rulesChanged()
    if (before.isDirect && !this.#rules.isDirect) void this.onTopic?.dispatch()
  }

  verdictsFor(changes: readonly Change[]): Soon<MarkerVerdicts> {
    const { schedule } = this.store
    return schedule.markers === 0 ? NO_VERDICTS : judgeMarkers(schedule, this.#parts.markers, changes)
  }

  #written(written: Written): void {
    const { store } = this
    const { effects, hasEvents } = written
    const followUps = effects.of('followUp')
    if (hasEvents || followUps.length > 0)
      store.schedule.held.whenCommitted(store.schedule.held.end, isCommitted =>
        // Not within the commit.
        queueMicrotask(() => {
          if (isCommitted && followUps.length > 0) this.#parts.followUp(store.queue, followUps)
          if (hasEvents) this.#wakeReaders()
        }),
      )
    for (const move of effects.of('move')) {
      this.bulkChanges.follow(move)
      this.lists.follow(move)
    }
    this.history.written(written)
    this.direct.written(written)
    this.flows.written(written)
    this.promotion.written()
    this.onTopic?.written(written)
    this.#upkeep.runWithin(upkeepMsOf(store))
    this.#invariants?.check(written)
  }

  #wakeReaders(): void {
    const { topicId } = this.store.schedule.held
    for (const brokerId of this.readers)
      void this.#parts.broker.peerClient.ask(brokerId, messages.wakeEventReaders, { topicId })
    this.readers.clear()
  }
}
