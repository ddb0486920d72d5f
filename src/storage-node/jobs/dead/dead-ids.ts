import { scheduleNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Header } from '../../../shared/protocol/kafka/records.ts'
import { headerIn, SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { headerText } from '../../delivery/job-store/job-id.ts'
import type { Delivered } from '../../delivery/schedule/own-records.ts'
import { takesIdUntilDone } from '../../delivery/schedule/run-id.ts'
import type { PutResult } from '../../delivery/schedule/unique-jobs.ts'
import { isDirect } from '../../queues/tracked/attempt.ts'
import type { RecordAccess } from '../record-access.ts'
import type { Letter } from './letter.ts'

export type DeadJob = { readonly letter: Letter; readonly headers: readonly Header[] }

/** A dead job that was sent with `unique: 'untilDone'` has freed its id. It must take that again before it is retried. */
export class DeadIds {
  readonly #records: RecordAccess
  readonly #queue: string

  constructor(records: RecordAccess, queue: string) {
    this.#records = records
    this.#queue = queue
  }

  /** `stored`: the job may be retried. Until {@link confirm}, sends with its id wait. */
  take(jobs: readonly DeadJob[]): Promise<PutResult[]> {
    return this.#ask(jobs, false, ({ letter }) => letter)
  }

  /** To be called when the jobs are in the queue again, or are known to stay dead. If it fails, the wait of sends ends by itself. */
  async confirm<Job extends DeadJob>(
    jobs: readonly Job[],
    positionOf: (job: Job) => Delivered = ({ letter }) => letter,
  ): Promise<void> {
    await this.#ask(jobs, true, positionOf)
  }

  async #ask<Job extends DeadJob>(
    jobs: readonly Job[],
    isReopened: boolean,
    positionOf: (job: Job) => Delivered,
  ): Promise<PutResult[]> {
    const { image } = this.#records.broker.clusterView
    const results = new Map<Job, PutResult>()
    const byTopic = Map.groupBy(
      // A job of a direct queue has its id by its status.
      jobs.filter(({ letter }) => !isDirect(letter)),
      job => job.letter.topic,
    )
    for (const [topic, own] of byTopic) {
      const schedule = image.topic(scheduleNameOf(topic))
      if (schedule === undefined || scheduleTargetOf(schedule) !== topic) continue
      const queue = this.#queue === topic ? undefined : this.#queue
      const items = own.flatMap(job => {
        const id = headerIn(job, SCHEDULE_HEADERS.id)
        const runId = headerText(job.headers, SCHEDULE_HEADERS.runId) ?? ''
        if (id === null || !takesIdUntilDone(runId, queue)) return []
        const { partition, offset } = positionOf(job)
        return { topicId: schedule.id, partition: 0, job, id, sendId: runId, position: { partition, offset } }
      })
      const each = await this.#records.peers.askLeaders(items, {
        message: messages.retakeIds,
        requestOf: jobs => ({ topicId: schedule.id, queue: queue ?? null, isReopened, jobs }),
        resultsOf: response => response.results,
        ifDeleted: 'stored',
      })
      for (const [i, { job }] of items.entries()) results.set(job, each[i]!)
    }
    return jobs.map(job => results.get(job) ?? 'stored')
  }
}
