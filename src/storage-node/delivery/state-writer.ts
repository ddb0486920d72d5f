import { sleep } from '../../shared/io/clock.ts'
import { nextTurn } from '../../shared/io/in-steps.ts'
import { GROUPS_TOPIC, partitionOfId } from '../../shared/metadata/internal-topics.ts'
import type { SharePartitionKey } from '../../shared/protocol/kafka/share-records.ts'
import type { Broker } from '../broker/broker.ts'
import { WRITE_SHARES } from '../coordinators/groups/share/share-store.ts'
import { storedChange } from '../coordinators/groups/share/stored-shares.ts'
import { JOB_BYTES, type ShareChange } from '../queues/share-state.ts'

const RETRY_MS = 50
/** A request takes no further state once it is about this long. */
const REQUEST_BYTES = 4 * 1024 * 1024

/** A share partition, as its writer sees it. */
export type Writable = {
  readonly key: SharePartitionKey
  readonly isOver: boolean
  /** Returns all that has changed since the last write, and the version that this changes. */
  beginWrite(): { readonly version: number; readonly change: ShareChange }
  /** `isTaken` false: another leader has loaded the state, or it was reset. `isFull`: the coordinator is short of memory. */
  endWrite(isTaken: boolean, isFull: boolean): void
}

/** Returns the partition of `__consumer_offsets` that keeps a group, and its leader. Null: there is no such topic. */
export function coordinatorOf(
  { place: { image } }: Broker,
  group: string,
): { readonly partition: number; readonly brokerId: number | null } | null {
  const rows = image.topic(GROUPS_TOPIC)?.rows ?? []
  if (rows.length === 0) return null
  const partition = partitionOfId(group, rows.length)
  return { partition, brokerId: image.partition(rows[partition]!).leader }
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
    const partition = coordinatorOf(this.#broker, share.key.group)?.partition ?? -1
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
    const { peers, clock } = this.#broker
    for (let open = all; ; await sleep(clock, RETRY_MS)) {
      open = open.filter(({ share }) => !share.isOver)
      if (open.length === 0) return
      const brokerId = coordinatorOf(this.#broker, open[0]!.share.key.group)?.brokerId ?? null
      const writes = open.map(({ write }) => write)
      const answer = brokerId === null ? null : await WRITE_SHARES.ask(peers, brokerId, { writes })
      if (answer?.errorCode !== 0) continue
      for (const [i, { share }] of open.entries()) share.endWrite(answer.areTaken[i]!, answer.isFull)
      return
    }
  }
}

type Write = {
  readonly share: Writable
  readonly write: Parameters<typeof WRITE_SHARES.ask>[2]['writes'][number]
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
