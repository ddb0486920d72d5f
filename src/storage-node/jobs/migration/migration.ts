import { DmqError } from 'dmq-wire/base/errors'
import { within } from '../../../shared/io/clock.ts'
import { startIn } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { Store } from '../store/store.ts'
import type { Version } from '../store/version.ts'
import { hasReached, putVersion, SETTLED, type Step } from '../store/version.ts'
import type { OldLetter, OldLetters } from './old-letters.ts'
import { addDeadJob } from './old-letters.ts'
import { deleteRowsAt } from './records/old-job.ts'
import { mayDieOnTopic } from './records/old-records.ts'

// The part of a queue's migration that goes on while it serves: each dead letter of an older release becomes a dead job. `migrate-log.ts` has
// what comes before, and the cursor sees to the unfinished records (`old-records.ts`).

const RETRY_MS = 500
/** A request about dead jobs waits so long for those of the dead letters. Then its caller asks again. */
const WAIT_MS = 1_000
const FULL = 'its node has no room for them'

export type MigrationParts = {
  readonly oldLetters: OldLetters
  readonly freeCapacity: (rows: number) => Promise<void>
}

export class Migration {
  /** {@link Version.deadMs} */
  deadMs = 0
  readonly #store: Store
  readonly #parts: MigrationParts
  readonly #task: BackgroundTask
  /** The `from` of the queue for which all dead letters that it has had so far are jobs. */
  #caughtUpWith: string | undefined
  /** Why the last run has not caught up. */
  #fault: string | null = null

  constructor(store: Store, parts: MigrationParts) {
    this.#store = store
    this.#parts = parts
    this.#task = store.task(store.broker.clock, () => this.#migrate())
    void this.#task.run()
  }

  metadataChanged(): void {
    if (!hasReached(this.#store, 'letters')) void this.#task.run()
  }

  /** True if the queue has had dead letters that stood for their jobs. */
  get #hasHadLetters(): boolean {
    const { subscription } = this.#store.rules
    return subscription !== null && startIn(subscription.from) === 'shareGroup'
  }

  /** Says why dead jobs may be missing; null: none is. */
  get lack(): string | null {
    const store = this.#store
    const isWhole = !this.#hasHadLetters || this.#caughtUpWith === store.rules.subscription!.from
    return isWhole || hasReached(store, 'letters') ? null : (this.#fault ?? 'they are being read')
  }

  /** Waits a moment if that may help. Resolves with whether the queue has all its dead jobs. */
  async isWhole(): Promise<boolean> {
    if (this.lack !== null && this.#fault === null)
      await within(this.#task.run(), WAIT_MS, this.#store.broker.timeouts, undefined)
    return this.lack === null
  }

  /** For a change of all dead jobs. On a full node it must go on without the others, or nothing could make space for those. */
  async requireDeadJobs(): Promise<void> {
    if (!(await this.isWhole()) && this.#fault !== FULL) throw new NotLeaderOrNotReady()
  }

  async #migrate(): Promise<number> {
    try {
      const isDone = await this.#takeSteps()
      return isDone ? Number.POSITIVE_INFINITY : RETRY_MS
    } catch (error) {
      if (!(error instanceof DmqError)) throw error
      this.#fault = error.message
      return RETRY_MS
    }
  }

  async #takeSteps(): Promise<boolean> {
    const store = this.#store
    const letters = this.#hasHadLetters
      ? store.broker.clusterView.image.topic(store.rules.letterTopic ?? '')
      : undefined
    const version = (hasReached(store, 'begun') &&
      (await store.valueAt<Version>(store.rowOf('version'), 'version'))) || { deadMs: 0 }
    this.deadMs = version.deadMs
    if (!hasReached(store, 'letters')) {
      if (letters !== undefined && !(await this.#addDeadJobs(letters, version))) return false
      await this.#put('letters', { deadMs: version.deadMs })
    }
    await deleteRowsAt(store, SETTLED)
    return true
  }

  #put(step: Step, version: Version): Promise<void> {
    return this.#store.write(transaction => putVersion(transaction, step, version))
  }

  /** Resolves with true if no further one can come. */
  async #addDeadJobs(topic: Topic, version: Version): Promise<boolean> {
    const store = this.#store
    const { from } = store.rules.subscription!
    const copy = [topic, store.source].find(one => one?.config[COPY_OF])
    if (copy !== undefined)
      throw new DmqError('INVALID_TOPIC', `${copy.name} is being copied, and is not promoted yet`)
    // Asked first, so that each letter of the group lies before the end that is read.
    const mayGetMore = store.source !== undefined && (await mayDieOnTopic(store, store.source))

    let next = version.letters?.topicId === topic.id ? version.letters.next : []
    for (let isLast = false; !isLast;) {
      const page = await this.#parts.oldLetters(store.queue, topic, next)
      await this.#add(page.letters)
      if (page.letters.length > 0)
        await this.#put('rows', { ...version, letters: { topicId: topic.id, next: page.next } })
      this.#fault = null
      next = page.next
      isLast = page.isLast
    }
    await store.caughtUp()
    this.#caughtUpWith = from
    return !mayGetMore
  }

  async #add(all: readonly OldLetter[]): Promise<void> {
    const store = this.#store
    await this.#parts.freeCapacity(all.length)
    for (let next = 0; next < all.length;) {
      const isFull = await store.writeMany(async transaction => {
        for (; next < all.length && !transaction.isHalfFull; next++) {
          const savepoint = transaction.savepoint()
          await transaction.run(own => addDeadJob(own, all[next]!))
          if (transaction.newRows > savepoint.newRows && transaction.newRows > store.capacity()) {
            transaction.rollBack(savepoint)
            return true
          }
          // What a topic has accepted must be kept, so a job that is alone may pass the usual size of a batch.
          if (!savepoint.isEmpty && !transaction.keepIfItFits(savepoint)) break
        }
        return false
      })
      if (isFull) throw new DmqError('SCHEDULE_FULL', FULL)
      await store.caughtUp()
    }
  }
}
