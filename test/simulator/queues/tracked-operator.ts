import { scheduleNameOf } from '../../../src/shared/metadata/schedule-topic.ts'
import { phasesToChange } from '../../../src/shared/protocol/rest/bulk-counts.ts'
import type { Chance } from '../../harness/chance.ts'
import type { DirectInvariants } from '../invariants/direct.ts'
import type { TrackedInvariants } from '../invariants/tracked.ts'
import { TRACKED, TRACKED_LETTERS } from './plan.ts'
import { QueueCalls } from './queue-calls.ts'
import type { QueuesRun } from './run.ts'

/** The name of a repeating job, whose runs get their statuses from workers. */
export const REPEAT = 'repeating'

const SCHEDULE = scheduleNameOf(TRACKED)
const TIMEOUT_MS = 3_000
const PURGES = ['unfinished', 'scheduled', 'available', 'available', 'retrying', 'dead'] as const

/** Gives the queue of tracked jobs all commands of an operator, beside its senders and workers. */
export class TrackedOperator {
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #calls: QueueCalls
  readonly #judge: TrackedInvariants
  readonly #directJudge: DirectInvariants | undefined
  #tracksAll = false
  #repeats = false

  constructor(run: QueuesRun, chance: Chance, judge: TrackedInvariants, directJudge?: DirectInvariants) {
    this.#run = run
    this.#chance = chance
    this.#calls = new QueueCalls(run, chance, run)
    this.#judge = judge
    this.#directJudge = directJudge
  }

  async act(): Promise<void> {
    // It is refused until an upgrade has raised the level.
    const configs = { group: TRACKED, config: { 'dmq.share.tracked': 'true' } }
    this.#tracksAll ||= (await this.#run.operator.ask('PATCH', '/configs', configs))?.status === 200
    const repeat = { name: REPEAT, overlap: 'skip', every: 1_000, value: REPEAT }
    if (this.#tracksAll)
      this.#repeats ||= (await this.#calls.askOnce('PUT', `schedules/${SCHEDULE}/repeats`, repeat)) !== null
    const purges =
      this.#run.queuePlan.purgesTracked && this.#chance.happens(0.4) ? [this.#purge, this.#reset] : []
    await this.#chance.pick([this.#remove, this.#retry, this.#redrive, ...purges]).call(this)
  }

  async finish(): Promise<void> {
    // It is refused if the repeating job was never stored.
    const { id } = this.#chance.pick(this.#run.world.machines)
    const path = `/api/v1/storage/schedules/${SCHEDULE}/repeats/stop`
    const request = { method: 'POST', path, body: JSON.stringify({ name: REPEAT }) }
    if (((await this.#run.records.ask(id, request, TIMEOUT_MS))?.status ?? 503) < 500) return
    await this.#run.sleep(200)
    await this.finish()
  }

  recentId(): string | undefined {
    const id = `t${this.#judge.jobs.size - this.#chance.between(1, 12)}`
    return this.#judge.jobs.has(id) ? id : undefined
  }

  async #remove(): Promise<void> {
    const id = this.#chance.happens(0.3) ? this.#judge.lastFailed : this.recentId()
    if (id === undefined) return
    this.#judge.removing(id)
    this.#directJudge?.changing(id)
    if (
      (await this.#calls.askOnce<{ isChanged: boolean }>('POST', `queues/${TRACKED}/remove`, { id }))
        ?.isChanged !== true
    )
      return
    this.#judge.removed(id)
    this.#run.coverage.add('trackedJobsRemoved')
  }

  async #retry(): Promise<void> {
    const id = this.#judge.lastFailed ?? this.recentId()
    if (id !== undefined) this.#directJudge?.changing(id)
    const answer =
      id === undefined
        ? null
        : await this.#calls.askOnce<{ isChanged: boolean }>('POST', `queues/${TRACKED}/retry`, { id })
    if (answer === null && id !== undefined) this.#judge.retriedInDoubt(id)
    if (answer?.isChanged === true) this.#run.coverage.add('trackedJobsRetried')
  }

  async #redrive(): Promise<void> {
    this.#directJudge?.redriving()
    const body = { topics: [TRACKED], letterTopic: TRACKED_LETTERS }
    const answer = await this.#calls.asController(TRACKED, jobs => jobs.redrive(body))
    if (answer === null) this.#judge.retriedInDoubt()
    if ((answer?.reopened ?? 0) > 0) this.#run.coverage.add('trackedJobsRedriven')
  }

  /** One without an answer may take effect at any later time. */
  async #purge(): Promise<void> {
    const state = this.#chance.pick(PURGES)
    const ended = this.#judge.purging(state === 'dead')
    this.#directJudge?.purging()
    if (
      (await this.#calls.asController(TRACKED, jobs => jobs.purge(phasesToChange('purge', state)))) === null
    )
      return
    ended()
    this.#run.coverage.add('trackedQueuesPurged')
  }

  /** The group passes over all that a partition has, as after the restore of a group that is newer than its schedule. */
  async #reset(): Promise<void> {
    const run = this.#run
    const partition = this.#chance.between(0, run.queuePlan.trackedPartitions - 1)
    const committed = run.truth.committed({ topic: TRACKED, partition })
    const topicId = run.truth.keyOf({ topic: TRACKED, partition }).split('/')[0]!
    const leaderEpoch = committed.at(-1)?.record.epoch ?? 0
    this.#judge.disturbing()
    this.#directJudge?.resetting()
    await run.queueOperator.setStates(TRACKED, () => [
      { topicId, partition, leaderEpoch, next: committed.length },
    ])
    run.coverage.add('trackedQueuesReset')
  }
}
