import { sizeText } from '../../shared/base/size-text.ts'
import { sleep, within } from '../../shared/io/clock.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { FormatCalls } from '../../shared/schemas/formats.ts'
import type { Broker } from '../broker/broker.ts'
import { Matcher } from './matcher.ts'
import { isUnavailable, leaderOf, unavailable } from './requests.ts'
import { Subjects } from './subjects.ts'

/** How long the leader holds a read that has nothing to return. */
const WAIT_MS = 5_000
const RETRY_MS = 250
/** A leader that takes longer to confirm is asked again, or its successor is. */
const CONFIRM_MS = 2_000

/** The registry as of `offset`. `isLoaded`: it has been at the end of the topic. */
export type Copy = {
  readonly topicId: string | null
  readonly subjects: Subjects
  readonly matcher: Matcher
  offset: number
  /** The leader's when reading began. If it passes `offset` later, tombstones are gone that this copy has not seen. */
  deleteHorizon: number
  isLoaded: boolean
}

export type FollowerParts = {
  readonly broker: Broker
  readonly formats: FormatCalls
  /** The memory that schemas may take. */
  readonly bytesMax: number
  readonly onBug: (error: unknown) => void
}

/** Keeps this node's copy of the registry, by reading from the leader of its topic. Does nothing while there is no topic. */
export class Follower {
  readonly #broker: Broker
  readonly #parts: FollowerParts
  #copy: Copy
  #isFollowing = false
  #isStopped = false
  /** The catch-up under way, and the one that all who have come since then share. */
  #running: Promise<Copy> | null = null
  #waiting: Promise<Copy> | null = null

  constructor(parts: FollowerParts) {
    this.#broker = parts.broker
    this.#parts = parts
    this.#copy = this.#empty(null)
  }

  get copy(): Copy {
    return this.#copy
  }

  metadataChanged(): void {
    const topicId = this.#broker.clusterView.image.topic(SCHEMAS_TOPIC)?.id ?? null
    if (topicId !== this.#copy.topicId) this.#copy = this.#empty(topicId)
    if (topicId !== null && !this.#isFollowing) this.#follow().catch(this.#parts.onBug)
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Resolves with a copy that has every change that was answered before this call. Throws REGISTRY_UNAVAILABLE. */
  catchUp(): Promise<Copy> {
    if (this.#running === null) {
      this.#running = this.#readToEnd().finally(() => {
        this.#running = null
      })
      return this.#running
    }
    const again = (): Promise<Copy> => {
      this.#waiting = null
      return this.#running ?? this.catchUp()
    }
    this.#waiting ??= this.#running.then(again, again)
    return this.#waiting
  }

  async #readToEnd(): Promise<Copy> {
    if (!this.#broker.clusterView.serves) throw unavailable('this node has not joined its cluster')
    this.metadataChanged()
    for (;;) {
      const copy = this.#copy
      if (copy.topicId === null || (await this.#read(true))) return copy
    }
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true
    try {
      while (this.#copy.topicId !== null && !this.#isStopped)
        await this.#read(false).catch(error =>
          isUnavailable(error) ? sleep(this.#broker.clock, RETRY_MS) : Promise.reject(error),
        )
    } finally {
      this.#isFollowing = false
    }
  }

  /** Returns whether the copy is at the end now. */
  async #read(confirms: boolean): Promise<boolean> {
    const copy = this.#copy
    const leader = leaderOf(this.#broker)
    if (leader === null) throw unavailable(`${SCHEMAS_TOPIC} has no leader`)
    // Another registry, or a leader with more memory, knows nothing of this node's limit.
    if (copy.subjects.bytes > 2 * this.#parts.bytesMax)
      throw unavailable(
        `${SCHEMAS_TOPIC} holds more than ${sizeText(2 * this.#parts.bytesMax)} of schemas; raise --memory`,
      )
    const { offset } = copy
    const asking = this.#broker.peerClient.ask(leader, messages.readSchemas, {
      topicId: copy.topicId!,
      offset,
      waitMs: copy.isLoaded ? WAIT_MS : 0,
      confirms,
    })
    const page = await (confirms ? within(asking, CONFIRM_MS, this.#broker.clock, null) : asking)
    if (page === null) throw unavailable(`broker ${leader}, which leads ${SCHEMAS_TOPIC}, does not answer`)
    if (copy !== this.#copy) return false
    if (page.end < offset && !confirms) {
      // A deposed leader may be behind this copy.
      await this.catchUp()
      return false
    }

    // The other read may have come first.
    if (copy.offset === offset) {
      if (offset === 0) copy.deleteHorizon = page.deleteHorizon
      const hasMissedTombstones = page.deleteHorizon > Math.max(offset, copy.deleteHorizon)
      // An unclean election shortens the log.
      if (page.end < offset || hasMissedTombstones) {
        this.#copy = this.#empty(copy.topicId)
        return false
      }
      for (const record of page.records) copy.subjects.apply(record)
      copy.offset = page.next
    }
    copy.isLoaded ||= copy.offset >= page.end
    return copy.offset >= page.end
  }

  #empty(topicId: string | null): Copy {
    const subjects = new Subjects()
    return {
      topicId,
      subjects,
      matcher: new Matcher(subjects, this.#parts.formats),
      offset: 0,
      deleteHorizon: 0,
      isLoaded: false,
    }
  }
}
