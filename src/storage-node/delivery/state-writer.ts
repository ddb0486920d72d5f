import { nextTurn } from '../../shared/io/in-steps.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { SharePartitionKey } from '../../shared/protocol/kafka/share-records.ts'
import type { RequestIn } from '../../shared/protocol/peers/message.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { storedChange } from '../coordinators/groups/share/stored-shares.ts'
import { JOB_BYTES, type ShareChange } from '../queues/share-state.ts'

/** A request takes no further state once it is about this long. */
const REQUEST_BYTES = 4 * 1024 * 1024

/** A share partition, as its writer sees it. */
export type Writable = {
  readonly key: SharePartitionKey
  readonly isOver: boolean
  /** Returns all that has changed since the last write, and the version that this changes. */
  beginWrite(): { readonly version: number; readonly change: ShareChange }
  /** `isTaken` false: another leader has loaded the state, or it was reset. `roomForJobs`: the coordinator has memory for this many more. */
  endWrite(isTaken: boolean, roomForJobs: number): void
}

/**
 * Stores the changes of share partitions at their coordinators. Each partition of `__consumer_offsets` has one request under
 * way, with all that has changed since the last. So the more is going on, the more steps share a commit.
 */
export class StateWriter {
  readonly #broker: Broker
  /** Those that wait for the next request, by the partition that keeps them. It has an entry while it is being written. */
  readonly #lanes = new Map<number, Set<Writable>>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  write(share: Writable): void {
    const partition = this.#broker.peerClient.partitionOfGroup(share.key.group)?.partition ?? -1
    const lane = this.#lanes.get(partition)
    if (lane === undefined) void this.#drain(partition, new Set([share]))
    else lane.add(share)
  }

  async #drain(partition: number, lane: Set<Writable>): Promise<void> {
    this.#lanes.set(partition, lane)
    while (lane.size > 0) {
      // Requests that have arrived together share the commit.
      await nextTurn(this.#broker.clock)
      await this.#send(begun(lane))
    }
    this.#lanes.delete(partition)
  }

  /** Repeats the request until its outcome is known: a later one could not name its versions. */
  async #send(all: readonly Write[]): Promise<void> {
    const { peerClient } = this.#broker
    await peerClient.retry(async () => {
      const open = all.filter(({ share }) => !share.isOver)
      if (open.length === 0) return 'abandoned'
      const coordinator = peerClient.coordinatorOf(open[0]!.share.key.group)
      if (typeof coordinator !== 'number') return UNKNOWN
      const response = await peerClient.ask(coordinator, messages.writeShares, {
        writes: open.map(({ write }) => write),
      })
      if (response?.errorCode !== KAFKA_ERRORS.NONE) return UNKNOWN
      for (const [i, { share }] of open.entries())
        share.endWrite(
          response.areTaken[i]!,
          response.roomForJobs?.[i] ?? (response.isFull ? 0 : Number.POSITIVE_INFINITY),
        )
      return 'stored'
    }, Number.POSITIVE_INFINITY)
  }
}

type Write = {
  readonly share: Writable
  readonly write: RequestIn<typeof messages.writeShares>['writes'][number]
}

/** Takes as many out of the lane as fit into a request. */
function begun(lane: Set<Writable>): Write[] {
  const writes: Write[] = []
  let bytes = 0
  for (const share of lane) {
    if (bytes >= REQUEST_BYTES) break
    lane.delete(share)
    if (share.isOver) continue
    const { version, change } = share.beginWrite()
    writes.push({ share, write: { ...share.key, version, change: storedChange(change) } })
    for (const { job } of change.ranges) bytes += JOB_BYTES + (job?.reason.length ?? 0)
  }
  return writes
}
