import { DmqError } from '../../shared/base/errors.ts'
import type { MOVE_RESULTS } from '../../shared/protocol/peers/job-codes.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import { THE_CLUSTER } from '../../shared/security/caller.ts'
import { UNKNOWN, type Unknown } from '../broker/peer-client.ts'
import type { JobAction, JobPosition, ReopenResult } from '../delivery/workers/leaders.ts'
import { REMOVED_MAX } from '../queues/share-partition.ts'
import { DeadIds } from './dead/dead-ids.ts'
import { noRoom } from './faults.ts'
import type { Found, QueueTopics } from './job-finder.ts'
import type { RecordAccess } from './record-access.ts'

/** Time enough to write a cancel. */
const CANCEL_MS = 60_000

/** `moved`: the job has left the state in which it was found, and has to be looked for again. */
export type Acted = 'changed' | 'unchanged' | 'moved'

/** Retries and removes single jobs, wherever they are. */
export class JobActions {
  readonly #records: RecordAccess
  readonly #topics: QueueTopics

  constructor(records: RecordAccess, topics: QueueTopics) {
    this.#records = records
    this.#topics = topics
  }

  async retry(found: Found): Promise<Acted> {
    const isResumed = found.job.state !== 'dead' && (await this.#finishRetry(found))
    switch (found.job.state) {
      case 'scheduled':
        return this.#moveToNow(found)
      case 'waiting':
        await this.#change(this.#topics.queue, 'retry', [this.#positionOf(found)])
        return 'changed'
      case 'dying':
        return 'moved'
      case 'dead':
        // The job comes first, so a crash leaves it in both places and not in none.
        await this.#reopen(found)
        await this.#dropLetters(found)
        return 'changed'
      default:
        return isResumed ? 'changed' : 'unchanged'
    }
  }

  async remove(found: Found): Promise<Acted> {
    switch (found.job.state) {
      case 'done':
        return 'unchanged'
      case 'scheduled':
        return this.#cancel(found)
      case 'dead':
        await this.#dropLetters(found)
        return 'changed'
      default:
        // A retry that ended halfway has left these, and a redrive would bring the job back.
        if (found.letters.length > 0) await this.#dropLetters(found)
        await this.#change(this.#topics.queue, 'remove', [this.#positionOf(found)])
        return 'changed'
    }
  }

  #positionOf({ job }: Found): JobPosition {
    return { topicId: this.#topics.topic.id, partition: job.partition!, offset: job.offset! }
  }

  async #change(group: string, action: JobAction, positions: readonly JobPosition[]): Promise<void> {
    const results = await this.#records.jobs.leaders.change(group, action, positions)
    if (results.includes(UNKNOWN)) throw this.#unknownOutcome()
    if (results.includes('tooMany'))
      throw new DmqError(
        'TOO_MANY_REMOVED',
        `${REMOVED_MAX} removed jobs of this partition lie far ahead of its workers, which is the limit. Try again when they have reached some, or purge the queue`,
      )
  }

  /**
   * Drops the dead letters of a job that is in the queue already. It is reopened once more, which does nothing to an unfinished job:
   * if it has died again since it was found, its letters must not go without it.
   */
  async #finishRetry(found: Found): Promise<boolean> {
    const leaderEpoch = found.letters[0]?.letter.leaderEpoch ?? null
    if (leaderEpoch === null) return false
    const result = await this.#reopenWithId(found, leaderEpoch)
    if (result === UNKNOWN) throw this.#unknownOutcome()
    if (result === 'reopened') await this.#dropLetters(found)
    return result === 'reopened'
  }

  async #reopen(found: Found): Promise<void> {
    const { queue, topic } = this.#topics
    const { topicId, leaderEpoch } = found.letters[0]!.letter
    const isInPlace = topicId === topic.id && leaderEpoch !== null
    const result = isInPlace ? await this.#reopenWithId(found, leaderEpoch) : 'deleted'
    if (result === UNKNOWN) throw this.#unknownOutcome()
    if (result === 'reopened') return
    throw new DmqError(
      'UNKNOWN_JOB',
      `the record of this job is not in ${topic.name} any more. To send its dead letter as a new job: dmq queue redrive ${queue} --append --search ${found.job.partition}:${found.job.offset}`,
    )
  }

  async #reopenWithId(found: Found, leaderEpoch: number): Promise<ReopenResult> {
    const id = await this.takeIdOf(found)
    if (id === UNKNOWN) return UNKNOWN
    const [result] = await this.#records.jobs.leaders.reopen(this.#topics.queue, [
      { ...this.#positionOf(found), leaderEpoch },
    ])
    if (result !== UNKNOWN) await id.confirm()
    return result!
  }

  /** Takes the id of a dead job again, if that was sent as a unique one. The caller confirms it when the job is back. */
  async takeIdOf(found: Found): Promise<{ confirm(): Promise<void> } | Unknown> {
    const { queue, schedule, topic } = this.#topics
    const ids = new DeadIds(this.#records, queue)
    const letters = found.letters.slice(0, 1)
    const [taken] = await ids.take(letters)
    if (taken === UNKNOWN) return UNKNOWN
    if (taken === 'noRoom') throw noRoom(schedule ?? topic)
    if (taken === 'duplicate')
      throw new DmqError(
        'JOB_ID_TAKEN',
        'this job was sent as a unique one, and another job has taken its id. Retry it when that one is finished, or remove it',
      )
    return { confirm: () => ids.confirm(letters) }
  }

  async #dropLetters({ letters }: Found): Promise<void> {
    const source = this.#topics.letters!
    const group = await this.#records.jobs.queues.openLetters(this.#topics.queue, source.name)
    await this.#change(
      group,
      'remove',
      letters.map(({ partition, offset }) => ({ topicId: source.id, partition, offset })),
    )
  }

  async #moveToNow(found: Found): Promise<Acted> {
    return (await this.#move(found, Math.floor(this.#records.broker.expiryClock.epoch()))) === 'moved'
      ? 'changed'
      : 'moved'
  }

  /** A cancel holds only if it comes before the job is due, and does not tell whether it has. A move does. */
  async #cancel(found: Found): Promise<Acted> {
    const later = Math.floor(this.#records.broker.expiryClock.epoch()) + CANCEL_MS
    if (found.job.dueAt! < later && (await this.#move(found, later)) !== 'moved') return 'moved'
    const line = Buffer.from(JSON.stringify({ key: found.job.id, value: null }))
    const [result] = await this.#records.writer.write(found.source.name, line, THE_CLUSTER)
    if (result === undefined || 'error' in result) throw this.#unknownOutcome()
    return 'changed'
  }

  async #move({ source, job }: Found, dueAt: number): Promise<(typeof MOVE_RESULTS)[number]> {
    const result = await this.#records.peers.askLeader(
      { topicId: source.id, partition: 0 },
      messages.moveScheduledJob,
      { topicId: source.id, id: Buffer.from(job.id!), dueAt },
      ({ result }) => result,
    )
    if (result === UNKNOWN) throw this.#unknownOutcome()
    return result
  }

  #unknownOutcome(): DmqError {
    return new DmqError(
      'COMMIT_TIMEOUT',
      `it is not known whether that is done: a leader or the coordinator of ${this.#topics.queue} is missing, a disk is full, or the partition has as many unfinished jobs as it may. Try again`,
    )
  }
}
