import { type DeletedTier, ownsBucket } from '../../../shared/metadata/tier.ts'
import { Duties, type TierFault } from './duties.ts'
import { deleteAll, objectsOfTopic, reportUnknownTopics, sparesOriginal, sweepRulesOf } from './sweeps.ts'
import type { TierParts } from './tier-parts.ts'

/** Deletes the objects of deleted topics. The active broker with the lowest id does it; two at once would do no harm. */
export class DeletedTopics {
  readonly #parts: TierParts
  /** Each topic is a duty of its own, so that one whose objects cannot be deleted holds up no other. */
  readonly #topics = new Map<
    string,
    { readonly duty: Duties<'sweep'>; firstSweptAt: number | null; waitsForPermission: boolean }
  >()
  readonly #search: Duties<'search'>
  #searchedAt = Number.NEGATIVE_INFINITY
  #isSweeping = false

  constructor(parts: TierParts) {
    this.#parts = parts
    this.#search = this.#newDuties({})
  }

  #newDuties<Duty extends string>(of: { readonly topicId?: string }): Duties<Duty> {
    return new Duties({
      expiryClock: this.#parts.expiryClock,
      retryMs: this.#parts.limits.retryMs,
      failed: reason => this.#parts.events.sweepFailed({ ...of, reason }),
    })
  }

  /** Why the objects of one of them stay; null: nothing fails. */
  get fault(): TierFault | null {
    return this.#topics.values().find(({ duty }) => duty.fault !== null)?.duty.fault ?? null
  }

  /** True if this node is the one that deletes them. */
  get isMine(): boolean {
    const { image, serves, brokerId } = this.#parts.clusterView
    return serves && image.brokers().find(one => image.isActive(one.brokerId))?.brokerId === brokerId
  }

  async sweep(): Promise<void> {
    const { clusterView, expiryClock, limits } = this.#parts
    const { image } = clusterView
    const { isMine } = this
    const deleted = isMine && ownsBucket(image.cluster) ? (image.cluster.tiers?.deleted ?? []) : []
    const marked = new Set(deleted.map(({ topicId }) => topicId))
    for (const topicId of this.#topics.keys()) if (!marked.has(topicId)) this.#topics.delete(topicId)
    if (!isMine || this.#isSweeping) return

    this.#isSweeping = true
    try {
      for (const topic of deleted) await this.#sweepOne(topic)
      if (expiryClock.monotonic() - this.#searchedAt < limits.sweepMs) return
      await this.#search.run('search', async () => {
        await reportUnknownTopics(this.#parts)
        this.#searchedAt = expiryClock.monotonic()
      })
    } finally {
      this.#isSweeping = false
    }
  }

  #sweepOne(deleted: DeletedTier): Promise<void> {
    const { expiryClock, limits, controller, isStopped } = this.#parts
    const topic = this.#topics.get(deleted.topicId) ?? {
      duty: this.#newDuties({ topicId: deleted.topicId }),
      firstSweptAt: null,
      waitsForPermission: false,
    }
    this.#topics.set(deleted.topicId, topic)
    return topic.duty.run('sweep', async () => {
      const rules = sweepRulesOf(this.#parts)
      const spares = sparesOriginal(deleted, rules)
      if (topic.waitsForPermission && spares) return
      const { firstSweptAt } = topic
      if (firstSweptAt !== null && expiryClock.monotonic() - firstSweptAt < limits.sweepAgainMs) return
      await deleteAll(this.#parts, objectsOfTopic(deleted, rules))
      // The marker stays until `dmq tier claim --delete-newer`, after which both sweeps are made.
      topic.waitsForPermission = spares
      if (spares) return
      topic.firstSweptAt ??= expiryClock.monotonic()
      if (firstSweptAt !== null && !isStopped()) await controller.noteTierSwept(deleted.topicId)
    })
  }
}
