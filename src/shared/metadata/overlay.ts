import { assert } from '../base/assert.ts'
import { type Broker, isActiveStatus } from './broker.ts'
import type { Change } from './change.ts'
import type { Image } from './image.ts'
import { ChangedRows } from './table/changed-rows.ts'
import type { Partition } from './table/partition-table.ts'
import { RowSet } from './table/row-set.ts'
import type { Topic } from './topic.ts'

type Readers = Pick<
  Image,
  | 'broker'
  | 'brokers'
  | 'countsOf'
  | 'depart'
  | 'isActive'
  | 'isDraining'
  | 'partition'
  | 'partitionsOf'
  | 'topic'
  | 'topicById'
>
/** Changes of rows by one command, or by a part of it. */
type Layer = ReadonlyMap<number, Partition> | ChangedRows

/**
 * An image as it would be after changes that nobody writes. Everything that changed is read from the changes, everything
 * else from the image below. It is for plans of several commands in a row, and costs only what the changes cost. The image
 * below may not change while the overlay is read.
 *
 * The overlay knows only brokers, topics and partitions that are in another state. It does not know rows that come or go.
 */
export class Overlay {
  readonly #below: Image
  readonly #brokers = new Map<number, Broker>()
  readonly #topics = new Map<string, Topic>()
  /** Newest layer last. */
  readonly #layers: Layer[] = []
  /** Every row that is in a layer. */
  readonly #rows = new RowSet()
  /** Image that decisions read. */
  readonly image: Image

  constructor(below: Image) {
    this.#below = below
    const readers = this.#readers()
    this.image = new Proxy(below, {
      get(_, name) {
        if (name in readers) return readers[name as keyof Readers]
        const value: unknown = Reflect.get(below, name, below)
        return typeof value === 'function' ? value.bind(below) : value
      },
    })
  }

  lay(changes: readonly Change[]): void {
    const rows = new Map<number, Partition>()
    for (const change of changes) {
      if (change.kind === 'brokerSet') this.#brokers.set(change.broker.brokerId, change.broker)
      else if (change.kind === 'topicChanged') this.#topics.set(change.topic.id, change.topic)
      else if (change.kind === 'partitionsChanged') this.#add(change.changed)
      else {
        assert(change.kind === 'partitionChanged', `no overlay of ${change.kind}`)
        rows.set(change.row, change.partition)
      }
    }
    if (rows.size > 0) this.#add(rows)
  }

  #add(layer: Layer): void {
    this.#layers.push(layer)
    for (const row of layer instanceof ChangedRows ? layer.rows : layer.keys()) this.#rows.add(row)
  }

  /** Returns the newest state of the row. Null: it is as in the image below. */
  #laid(row: number): Partition | null {
    for (let i = this.#layers.length - 1; i >= 0; i--) {
      const layer = this.#layers[i]!
      if (layer instanceof ChangedRows) {
        const position = layer.positionOf(row)
        if (position >= 0) return layer.partition(position, this.#below.partition(row))
      } else {
        const partition = layer.get(row)
        if (partition !== undefined) return partition
      }
    }
    return null
  }

  #countsOf(brokerId: number, partition: (row: number) => Partition): ReturnType<Image['countsOf']> {
    const counts = { ...this.#below.countsOf(brokerId) }
    const count = ({ leader, replicas }: Partition, sign: 1 | -1): void => {
      if (leader === brokerId) counts.leaders += sign
      if (replicas.includes(brokerId)) counts.replicas += sign
    }
    for (const row of this.#rows) {
      count(this.#below.partition(row), -1)
      count(partition(row), 1)
    }
    return counts
  }

  #rowsAnd(others: Iterable<number>): RowSet {
    const rows = new RowSet(this.#rows)
    for (const row of others) rows.add(row)
    return rows
  }

  #newest(topic: Topic | undefined): Topic | undefined {
    return topic === undefined ? undefined : (this.#topics.get(topic.id) ?? topic)
  }

  #readers(): Readers {
    const broker = (brokerId: number) => this.#brokers.get(brokerId) ?? this.#below.broker(brokerId)
    const partition = (row: number) => this.#laid(row) ?? this.#below.partition(row)

    return {
      broker,
      partition,
      countsOf: brokerId => this.#countsOf(brokerId, partition),
      depart: (departure, except = new RowSet()) => this.#below.depart(departure, this.#rowsAnd(except)),
      brokers: () => this.#below.brokers().map(each => this.#brokers.get(each.brokerId) ?? each),
      isActive: brokerId => {
        const status = broker(brokerId)?.status
        return status !== undefined && isActiveStatus(status)
      },
      isDraining: brokerId => broker(brokerId)?.status === 'DRAINING',
      partitionsOf: (topic: Topic) => topic.rows.map(partition),
      topic: name => this.#newest(this.#below.topic(name)),
      topicById: topicId => this.#newest(this.#below.topicById(topicId)),
    }
  }
}
