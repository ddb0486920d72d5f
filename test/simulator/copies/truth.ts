import type { TopicPartition } from '../../../src/shared/base/topic-partition.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { type CommittedRecords, outcomeOf } from '../invariants/brokers-outcomes.ts'

/** What the cluster really has, whatever its nodes tell a client. */
export class Truth {
  readonly #run: BrokerRun
  #image: Image | null = null

  constructor(run: BrokerRun) {
    this.#run = run
  }

  /** The newest metadata that any node has had. A cluster may be without a controller, and even without any process. */
  #topic(name: string) {
    const { operator, world } = this.#run
    for (const image of [operator.image, ...world.machines.map(({ process }) => process?.copy.image)])
      if (image != null && image.version > (this.#image?.version ?? -1)) this.#image = image
    return this.#image?.topic(name)
  }

  placesOf(topic: string): TopicPartition[] {
    return Array.from(this.#topic(topic)?.rows ?? [], (_, partition) => ({ topic, partition }))
  }

  idOf(topic: string): string {
    return this.#topic(topic)?.id ?? ''
  }

  keyOf({ topic, partition }: TopicPartition): string {
    return keyOf({ topicId: this.idOf(topic), id: partition })
  }

  leaderOf({ topic, partition }: TopicPartition): number | null {
    const row = this.#topic(topic)?.rows[partition]
    return row === undefined ? null : this.#image!.partition(row).leader
  }

  /** Every record that was ever committed, also if it has been deleted since. */
  committed(place: TopicPartition): CommittedRecords {
    return this.#run.recordInvariants.committedOf(this.keyOf(place))!
  }

  lastStableOffset(place: TopicPartition): number {
    const committed = this.committed(place)
    const open = committed.findIndex((_, offset) => outcomeOf(committed, offset) === 'open')
    return open < 0 ? committed.length : open
  }

  /** The highest log start offset of any replica. */
  start(place: TopicPartition): number {
    const key = this.keyOf(place)
    return Math.max(...this.#run.world.machines.map(({ logs }) => logs.get(key)?.real?.start ?? 0))
  }
}
