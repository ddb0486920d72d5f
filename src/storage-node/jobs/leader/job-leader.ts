import { after } from 'dmq-wire/base/soon'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { JobTimes, TimesByQueue } from '../../attempts/job-times.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RunTaker } from '../../delayed-records/rounds.ts'
import type { TargetParts } from '../../delayed-records/target-writer.ts'
import { BulkChanges } from '../bulk/bulk-changes.ts'
import { Lists } from '../bulk/lists.ts'
import type { FlowsParts } from '../flows/flows.ts'
import { Flows } from '../flows/flows.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import { unfinishedRowOf } from '../log/id-holders.ts'
import { unlessNotReady } from '../log/not-ready.ts'
import type { Delivered } from '../log/own-records.ts'
import { Migration } from '../migration/migration.ts'
import type { OldLetters } from '../migration/old-letters.ts'
import { EventOutbox } from '../outbox/published-events.ts'
import type { DueRun } from '../repeating/repeat-rules.ts'
import { addDueRuns } from '../store/changes/record-jobs.ts'
import { idAside } from '../store/changes/set-aside.ts'
import { JobHistory } from '../store/history.ts'
import { CANNOT_COMMIT, Promotion } from '../store/promotion.ts'
import { JobSchedulers } from '../store/reads/job-schedulers.ts'
import type { Store } from '../store/store.ts'
import type { Written } from '../store/transaction.ts'
import { keepUp, upkeepMsOf } from '../store/upkeep.ts'
import type { DispatchParts } from '../workers/dispatch.ts'
import { Dispatch } from '../workers/dispatch.ts'
import { Invariants } from './invariants.ts'
import { runsWithKeys } from './missing-keys.ts'
import { PresentClients } from './presence.ts'

export type JobLeaderParts = {
  readonly broker: Broker
  readonly target: TargetParts
  readonly oldLetters: OldLetters
  readonly checksInvariants?: boolean | undefined
  readonly times: TimesByQueue
  readonly dispatch: Omit<DispatchParts, 'times' | 'freeCapacity'>
  readonly flows: Pick<FlowsParts, 'carry' | 'askForCapacity'>
  /** Drops finished jobs of this node's queues until this one has capacity for so many rows, if that can be done. */
  readonly freeCapacity: (rows: number) => Promise<void>
}

/** Wires the modules that work on the jobs of one queue, at its leader. `calls.ts` has what can be asked of them. */
export class JobLeader implements RunTaker {
  /** Sends that have stored nothing, since their ids were taken. */
  duplicates = 0
  readonly store: Store
  readonly dispatch: Dispatch
  readonly flows: Flows
  readonly outbox: EventOutbox
  readonly bulkChanges: BulkChanges
  readonly lists: Lists
  readonly history: JobHistory
  readonly migration: Migration
  readonly jobSchedulers: JobSchedulers
  readonly present = new PresentClients()
  readonly freeCapacity: JobLeaderParts['freeCapacity']
  /** The nodes at which readers wait for events. */
  readonly readers = new Set<number>()
  readonly #parts: JobLeaderParts
  readonly promotion: Promotion
  readonly #upkeep: BackgroundTask
  readonly #invariants: Invariants | null
  #rules: ShareRules

  constructor(store: Store, parts: JobLeaderParts) {
    store.hooks = {
      beforeAppend: transaction =>
        after(this.flows.beforeAppend(transaction), () => this.dispatch.handOut(transaction)),
      written: written => this.#written(written),
    }
    this.store = store
    this.#parts = parts
    this.#rules = store.rules
    this.freeCapacity = parts.freeCapacity
    this.dispatch = new Dispatch(store, {
      ...parts.dispatch,
      freeCapacity: parts.freeCapacity,
      times: this.#times,
    })
    this.flows = new Flows(store, parts.flows)
    this.outbox = new EventOutbox(store, parts.target)
    this.bulkChanges = new BulkChanges(store, this.flows.pending)
    this.lists = new Lists(store)
    this.migration = new Migration(store, parts)
    this.history = new JobHistory(store, () => this.flows.ordersDone(), this.migration)
    this.jobSchedulers = new JobSchedulers(store)
    this.promotion = new Promotion(store)
    this.#upkeep = store.task(parts.broker.expiryClock, () => {
      this.bulkChanges.walks.dropOld()
      this.lists.walks.dropOld()
      return keepUp(store, this.history)
    })
    this.#upkeep.runWithin(0)
    this.#invariants = parts.checksInvariants ? new Invariants(store, this.dispatch.locks) : null
  }

  readonly #times = (): JobTimes => this.#parts.times.of(this.store.queue)

  add(due: readonly DueRun[]): Promise<string | null> {
    const runs = runsWithKeys(this.store.broker.clusterView.image, this.store.queue, due)
    const adding = async (): Promise<string | null> => {
      await this.freeCapacity(runs.length)
      if (runs.some(({ record }) => record.key !== null)) await this.dispatch.barriers.raise()
      return addDueRuns(this.store, runs)
    }
    return unlessNotReady(adding(), CANNOT_COMMIT)
  }

  isFinished(name: string, run: Delivered): boolean | null {
    const { table } = this.store
    if ([name, idAside(name, run)].some(id => unfinishedRowOf(table, id) !== undefined)) return false
    // An older release has written its runs to the topic.
    return run.partition === NO_PARTITION || this.dispatch.subscription.cursor.hasPassedOld(run)
  }

  stop(): void {
    this.store.stopTasks()
    this.dispatch.stop()
    this.flows.stop()
    this.#wakeReaders()
  }

  metadataChanged(): void {
    this.dispatch.subscription.metadataChanged()
    this.migration.metadataChanged()
    const before = this.#rules
    this.#rules = this.store.rules
    if (before === this.#rules) return
    this.dispatch.rulesChanged()
    this.#upkeep.runWithin(upkeepMsOf(this.store))
  }

  #written(written: Written): void {
    const { store } = this
    const { effects, hasEvents } = written
    // Not within the commit.
    if (hasEvents)
      store.queueLog.hosted.whenCommitted(store.queueLog.hosted.end, () =>
        queueMicrotask(() => this.#wakeReaders()),
      )
    for (const move of effects.of('move')) {
      this.bulkChanges.follow(move)
      this.lists.follow(move)
    }
    this.history.written(written)
    this.dispatch.written(written)
    this.flows.written(written)
    this.outbox.written(written)
    this.promotion.written()
    this.#upkeep.runWithin(upkeepMsOf(store))
    this.#invariants?.check(written)
  }

  #wakeReaders(): void {
    const { topicId } = this.store.queueLog.hosted
    for (const brokerId of this.readers)
      void this.#parts.broker.peerClient.ask(brokerId, messages.wakeEventReaders, { topicId })
    this.readers.clear()
  }
}
