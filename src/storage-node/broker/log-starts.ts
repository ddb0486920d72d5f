import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { ClusterView } from './cluster-view.ts'
import type { HostedPartition } from './hosted-partition.ts'
import type { PeerRecords } from './repair/peer-records.ts'

const ASK_AGAIN_MS = 60_000

export type LogStartsParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly hosted: (topicId: string, partition: number) => HostedPartition | undefined
  readonly peerRecords: Pick<PeerRecords, 'startOf'>
}

/** Knows where the logs of the whole cluster begin, as their leaders have last told. A log's start only grows, so it is never too high. */
export class LogStarts {
  readonly #parts: LogStartsParts
  readonly #told = new WeakMap<Topic, Map<number, { start: number; askedAt: number }>>()

  constructor(parts: LogStartsParts) {
    this.#parts = parts
  }

  /** Returns an offset before which all records are deleted. It asks another leader for the next call. */
  of({ topic: name, partition: id }: TopicPartition): number {
    const { clusterView, clock, hosted, peerRecords } = this.#parts
    const topic = clusterView.image.topic(name)
    const row = topic?.rows[id]
    if (topic === undefined || row === undefined) return 0
    const { leader } = clusterView.image.partition(row)
    if (leader === clusterView.brokerId) return hosted(topic.id, id)?.start ?? 0

    const ofTopic = this.#told.get(topic) ?? new Map()
    const told = ofTopic.get(id) ?? { start: 0, askedAt: Number.NEGATIVE_INFINITY }
    this.#told.set(topic, ofTopic.set(id, told))
    if (leader !== null && clock.monotonic() - told.askedAt >= ASK_AGAIN_MS) {
      told.askedAt = clock.monotonic()
      void peerRecords.startOf(leader, { topicId: topic.id, id }).then(start => {
        if (start !== null && Number.isFinite(start)) told.start = start
      })
    }
    return told.start
  }
}
