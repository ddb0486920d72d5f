import { Semaphore } from '../../../shared/base/semaphore.ts'
import { sleep, within } from '../../../shared/io/clock.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Outcome } from '../../queues/acknowledgements.ts'
import { COMMIT_MS_MAX } from '../led-share.ts'
import {
  ACKNOWLEDGE,
  ACKNOWLEDGED,
  GIVE_BACK,
  OUTCOMES,
  REOPEN,
  REOPENED,
  type RequestIn,
} from './messages.ts'
import type { Receipt } from './receipt.ts'

/** So long a request goes on while partitions have no leader that is ready. */
export const PATIENCE_MS = 5_000
export const RETRY_MS = 50
/** Nobody waits for the jobs of a call to be given back, and their locks may last for hours. */
const GIVE_BACK_MS = 120_000
/** A topic that this node does not know for so long is deleted, and not new. */
const NEWS_MS = 1_000

export type Acknowledgement = Receipt & Outcome & { readonly type: (typeof OUTCOMES)[number] }
export type Reopening = RequestIn<typeof REOPEN>['jobs'][number]
type Place = { readonly topicId: string; readonly partition: number }

/** Brings what workers say to the leaders of the partitions, wherever those are. All of it may be repeated. */
export class Leaders {
  readonly #broker: Broker
  /** By the id of the leader. */
  readonly #places = new Map<number, Semaphore>()
  #isStopped = false

  constructor(broker: Broker) {
    this.#broker = broker
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Null: the partition has none now. Undefined: there is no such partition. */
  leaderOf({ topicId, partition }: Place): number | null | undefined {
    const { image } = this.#broker.place
    const row = image.topicById(topicId)?.rows[partition]
    return row === undefined ? undefined : image.partition(row).leader
  }

  /**
   * Sends a request that waits for a commit. These get half of the places between two nodes: with all of them, two nodes could
   * keep each other from storing the very changes that they wait for.
   */
  committing<T>(brokerId: number, ask: () => Promise<T | null>): Promise<T | null> {
    const { clock, limits } = this.#broker
    const places = this.#places.get(brokerId) ?? new Semaphore(Math.max(1, limits.peerRequestsMax >> 1))
    this.#places.set(brokerId, places)
    const end = clock.monotonic() + COMMIT_MS_MAX
    const asking = places.run(async () => (clock.monotonic() < end ? ask() : null))
    return within(asking, 2 * COMMIT_MS_MAX, clock, null)
  }

  /** Resolves with whether each job is lost to its worker; null: that is not known. */
  acknowledge(group: string, all: readonly Acknowledgement[]): Promise<(boolean | null)[]> {
    return this.#each(all, true, async (brokerId, own) => {
      const jobs = own.map(
        ({ topicId, partition, offset, stateEpoch, lock, type, delayMs = -1, reason = '' }) => ({
          topicId,
          partition,
          offset,
          stateEpoch,
          lock,
          type: OUTCOMES.indexOf(type),
          delayMs,
          reason,
        }),
      )
      const answer = await ACKNOWLEDGE.ask(this.#broker, brokerId, { group, jobs })
      return (
        answer?.results.map(one => (one === ACKNOWLEDGED.unknown ? null : one === ACKNOWLEDGED.lost)) ?? null
      )
    })
  }

  /** Gives back what a worker holds in a topic; with `call`, only what that has got. Resolves with whether it is done everywhere. */
  async giveBack(
    request: Omit<RequestIn<typeof GIVE_BACK>, 'partitions'>,
    partitions: readonly number[],
  ): Promise<boolean> {
    const places = partitions.map(partition => ({ topicId: request.topicId, partition }))
    const results = await this.#each(
      places,
      true,
      async (brokerId, own) => {
        const asked = own.map(({ partition }) => partition)
        const answer = await GIVE_BACK.ask(this.#broker, brokerId, { ...request, partitions: asked })
        const done = new Set(answer?.partitions)
        return asked.map(partition => done.has(partition) || null)
      },
      request.call === null ? PATIENCE_MS : GIVE_BACK_MS,
    )
    return !results.includes(null)
  }

  /** Makes records available again for this group. `deleted`: the offset has no record any more, or another one. Null: not now. */
  reopen(group: string, all: readonly Reopening[]): Promise<('reopened' | 'deleted' | null)[]> {
    return this.#each<Reopening, 'reopened' | 'deleted'>(all, 'deleted', async (brokerId, jobs) => {
      const answer = await REOPEN.ask(this.#broker, brokerId, { group, jobs })
      const resultOf = (one: number) =>
        one === REOPENED.done ? 'reopened' : one === REOPENED.deleted ? 'deleted' : null
      return answer?.results.map(resultOf) ?? null
    })
  }

  /** Asks the leader of one partition until there is a result. Null: patience is over, or the topic is deleted. */
  async one<Result>(place: Place, ask: (brokerId: number) => Promise<Result | null>): Promise<Result | null> {
    const [result] = await this.#each<Place, Result | null>([place], null, async brokerId => [
      await ask(brokerId),
    ])
    return result ?? null
  }

  /** Asks the leaders until each item has a result, or patience is over. `ifGone`: the result where the topic is deleted. */
  async #each<Item extends Place, Result>(
    items: readonly Item[],
    ifGone: NoInfer<Result>,
    ask: (brokerId: number, own: Item[]) => Promise<readonly (Result | null)[] | null>,
    patienceMs = PATIENCE_MS,
  ): Promise<(Result | null)[]> {
    const { clock } = this.#broker
    const results = new Map<Item, Result>()
    const began = clock.monotonic()
    const waitedMs = (): number => clock.monotonic() - began
    for (let open = items; ; await sleep(clock, waitedMs() < PATIENCE_MS ? RETRY_MS : 20 * RETRY_MS)) {
      const asking = Array.from(
        Map.groupBy(open, item => this.leaderOf(item)),
        async ([brokerId, own]) => {
          if (brokerId === null) return
          // A node that has just started knows no topic yet.
          if (brokerId === undefined && (!this.#broker.place.serves || waitedMs() < NEWS_MS)) return
          const each =
            brokerId === undefined
              ? own.map(() => ifGone)
              : await this.committing(brokerId, () => ask(brokerId, own))
          for (const [i, result] of each?.entries() ?? []) if (result !== null) results.set(own[i]!, result)
        },
      )
      await Promise.all(asking)
      open = open.filter(item => !results.has(item))
      if (open.length === 0 || waitedMs() >= patienceMs || this.#isStopped)
        return items.map(item => results.get(item) ?? null)
    }
  }
}
