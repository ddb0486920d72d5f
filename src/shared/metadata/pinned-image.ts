import { type Broker, isActiveStatus } from './broker.ts'
import { type ClusterRow, FIRST_CLUSTER } from './cluster-row.ts'
import type { CapturedImage, Image } from './image.ts'
import { type Partition, PartitionTable } from './table/partition-table.ts'
import type { Topics } from './table/topic-table.ts'

/**
 * The image as it was when this object was made. Readers can go through it bit by bit while the image goes on changing.
 * While it is pinned, the partition table keeps rows as they were before they change. It must be released.
 */
export class PinnedImage {
  readonly #image: Image
  readonly #captured: CapturedImage
  readonly #partitions: PartitionTable
  readonly #active: ReadonlySet<number>

  constructor(image: Image) {
    this.#image = image
    this.#captured = image.capture()
    this.#partitions = PartitionTable.of(this.#captured.table)
    const active = this.#captured.brokers.filter(({ status }) => isActiveStatus(status))
    this.#active = new Set(active.map(({ brokerId }) => brokerId))
  }

  get version(): number {
    return this.#captured.version
  }

  get time(): number {
    return this.#captured.time
  }

  get stateHash(): string {
    return this.#captured.stateHash
  }

  get cluster(): ClusterRow {
    return this.#captured.cluster ?? FIRST_CLUSTER
  }

  /** Unordered. */
  get brokers(): readonly Broker[] {
    return this.#captured.brokers
  }

  /** Unordered. */
  get topics(): Topics {
    return this.#captured.topics
  }

  partition(row: number): Partition {
    return this.#partitions.at(row)
  }

  /** Answers as {@link Image.isActive} did at this version. */
  isActive = (brokerId: number): boolean => this.#active.has(brokerId)

  /** Answers as {@link Image.topicNumber} did at this version. */
  topicNumber(row: number): number {
    return this.#partitions.topicNumber(row)
  }

  release(): void {
    this.#image.release(this.#captured)
  }
}
