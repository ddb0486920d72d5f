import { countHosts } from '../../../shared/base/hosts.ts'
import type { Clock, Timer } from '../../../shared/io/clock.ts'
import {
  INTERNAL_REPLICAS,
  INTERNAL_TOPICS,
  internalMinIsr,
} from '../../../shared/metadata/internal-topics.ts'
import { minIsrFor } from '../../../shared/metadata/min-isr.ts'
import { isRegistryTopic, SCHEMAS_TOPIC } from '../../../shared/metadata/schemas-topic.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { ownWrite } from '../proposer.ts'
import type { Topics } from '../topics.ts'
import type { ReplicaMoves } from './replica-moves.ts'

const EVERY_MS = 10_000

type Parts = {
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly topics: Topics
  readonly moves: ReplicaMoves
}

/** Gives internal topics more replicas when a small cluster grows. Otherwise the offsets of all groups would stay on its first disk. */
export class InternalReplicas {
  readonly #parts: Parts
  #timer: Timer
  #hasEnded = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#timer = this.#lookLater()
  }

  end(): void {
    this.#hasEnded = true
    this.#timer.cancel()
  }

  #lookLater(): Timer {
    return this.#parts.clock.timer(EVERY_MS, async () => {
      // A change is refused while the topic moves, or if no disk has space. The next look tries again.
      const schemas = this.#parts.metadata.image.topic(SCHEMAS_TOPIC)
      const names =
        schemas !== undefined && isRegistryTopic(schemas)
          ? [...INTERNAL_TOPICS, SCHEMAS_TOPIC]
          : INTERNAL_TOPICS
      for (const name of names) await this.#grow(name).catch(() => {})
      if (!this.#hasEnded) this.#timer = this.#lookLater()
    })
  }

  async #grow(name: string): Promise<void> {
    const { metadata, topics, moves } = this.#parts
    const topic = metadata.image.topic(name)
    const online = metadata.image.brokers().filter(({ status }) => status === 'ONLINE')
    if (topic === undefined || topic.replicationFactor >= Math.min(INTERNAL_REPLICAS, countHosts(online)))
      return

    // The minimum rises first: once the topic has its replicas, no controller looks at it again. It may not exceed the replicas that there are, so
    // these come one at a time.
    const replicas = topic.replicationFactor + 1
    const write = ownWrite('internal topics')
    const minIsr = internalMinIsr(replicas)
    if (minIsrFor(topic.config, metadata.image.cluster, replicas).value < minIsr)
      await topics.updateConfig(name, { 'min.insync.replicas': String(minIsr) }, write)
    await moves.setReplicationFactor(name, replicas, write)
  }
}
