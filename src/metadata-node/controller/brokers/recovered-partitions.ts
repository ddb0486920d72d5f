import { requestOf } from 'dmq-wire/rest/request'
import type { Timer } from '../../../shared/io/clock.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import { SEARCHES_MAX } from '../../../shared/protocol/rest/log-traces.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askStorage } from '../../node/storage-requests.ts'
import { ownWrite } from '../proposer.ts'
import { nameOf, type ReportedPartition, reportsOn } from './log-reports.ts'
import { canTakeBack, type ElectionParts, takeBackLogs } from './longest-logs.ts'
import { judgeRecovery, type RecoveryVerdict } from './recovery-verdict.ts'

const LOOK_MS = 1_000
/** Most partitions in one look. */
const PARTITIONS_MAX = 10_000

type Judged = ReportedPartition & { readonly verdict: RecoveryVerdict }

/** Gives leaders to partitions after the metadata was recovered or cloned. `recovery-verdict.ts` decides, and this carries it out. */
export class RecoveredPartitions {
  readonly #context: ElectionParts
  #timer: Timer
  #isStopped = false
  /** Partitions that the next look skips. Some may wait for a broker that is away: the others have their turn, too. */
  #skipped = 0

  constructor(context: ElectionParts) {
    this.#context = context
    this.#timer = this.#lookLater()
  }

  #lookLater(): Timer {
    return this.#context.clock.timer(LOOK_MS, async () => {
      // Leadership may be lost meanwhile: the next look, or the next controller, goes on.
      await this.#look().catch(() => {})
      if (!this.#isStopped) this.#timer = this.#lookLater()
    })
  }

  async #look(): Promise<void> {
    const { metadata, controller } = this.#context
    const { image } = metadata
    if (controller.dutiesOrNull === null || image.cluster.recoveredAt === undefined) return

    const leaderless = image.partitionsWithoutLeader(PARTITIONS_MAX, this.#skipped)
    this.#skipped = leaderless.length < PARTITIONS_MAX ? 0 : this.#skipped + PARTITIONS_MAX
    const waiting = leaderless
      .filter(({ partition }) => awaitsReplicas(image, partition))
      .map(({ topic, partition }) => ({ topic: topic.name, partition: partition.id }))

    if (waiting.length === 0) return

    const judged = (await reportsOn(this.#context, waiting))
      .filter(({ isAwaited }) => isAwaited)
      .map(one => ({ ...one, verdict: judgeRecovery(one) }))
    await this.#elect(judged)
    if (canTakeBack(image))
      await takeBackLogs(
        this.#context,
        judged.filter(({ verdict }) => verdict.kind === 'takeBack'),
      )
    await this.#searchBucket(judged)
  }

  async #elect(judged: readonly Judged[]): Promise<void> {
    const elected = judged.flatMap(({ topic, partition, verdict }) =>
      verdict.kind === 'elect' ? [{ place: { topic, partition }, leader: verdict.brokerId }] : [],
    )
    if (elected.length === 0) return
    const leaders = new Map(elected.map(({ place, leader }) => [nameOf(place), leader]))
    const places = elected.map(({ place }) => place)
    await this.#context.controller.duties.elections.elect(
      'UNCLEAN',
      places,
      ownWrite('recovery'),
      async () => leaders,
    )
  }

  /** Also for records that a search has not found: an operator may put their objects back. */
  async #searchBucket(judged: readonly Judged[]): Promise<void> {
    const searches = judged.flatMap(({ topic, partition, tier, verdict }) =>
      tier !== null && 'to' in verdict && verdict.to !== null
        ? [{ brokerId: verdict.brokerId, place: { topic, partition, end: verdict.to } }]
        : [],
    )
    const asked = Array.from(
      Map.groupBy(searches, ({ brokerId }) => brokerId),
      async ([brokerId, some]) => {
        for (let i = 0; i < some.length; i += SEARCHES_MAX) {
          const partitions = some.slice(i, i + SEARCHES_MAX).map(({ place }) => place)
          await askStorage(this.#context, brokerId, requestOf(routes.searchBucket, { body: { partitions } }))
        }
      },
    )
    await Promise.allSettled(asked)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }
}
