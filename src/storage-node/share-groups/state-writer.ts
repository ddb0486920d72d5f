import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { SharePartitionKey } from '../../shared/protocol/kafka/share-records.ts'
import type { RequestIn } from '../../shared/protocol/peers/message.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import type { ShareStore, Stored } from '../coordinators/groups/share/share-store.ts'
import { storedChange } from '../coordinators/groups/share/stored-shares.ts'
import { JOB_BYTES, type ShareChange } from '../shares/share-state.ts'

/** A request takes no further state once it is about this long. */
const REQUEST_BYTES = 4 * 1024 * 1024

/** A share partition, as its writer sees it. */
export type Writable = {
  readonly key: SharePartitionKey
  readonly isOver: boolean
  /** Returns all that has changed since the last write, and the version that this changes. */
  beginWrite(): { readonly version: number; readonly change: ShareChange }
  /** `isTaken` false: another leader has loaded the state, or it was reset. `spaceForJobs`: the coordinator has memory for this many more. */
  endWrite(isTaken: boolean, spaceForJobs: number): void
}

/** The shares that one partition of `__consumer_offsets` keeps, while they wait for a write or are being written. */
type Lane = { readonly partition: number; readonly waiting: Set<Writable> }

/**
 * Stores the changes of share partitions at their coordinators. Each partition of `__consumer_offsets` has one write under
 * way, with all that has changed since the last. So the more is going on, the more steps share a commit.
 */
export class StateWriter {
  readonly #broker: Broker
  readonly #store: Pick<ShareStore, 'writeHere'>
  readonly #lanes = new Map<number, Lane>()
  /** Those whose next write may begin. It waits until the requests that have arrived together are served. */
  #due: Lane[] = []

  constructor(broker: Broker, store: Pick<ShareStore, 'writeHere'>) {
    this.#broker = broker
    this.#store = store
    // So a job and its lock are synced together, and an acknowledgement with the next job.
    broker.beforeEachSync(this.#beginDue)
  }

  write(share: Writable): void {
    const partition = this.#broker.peerClient.partitionOfGroup(share.key.group)?.partition ?? -1
    const known = this.#lanes.get(partition)
    if (known !== undefined) return void known.waiting.add(share)
    const lane = { partition, waiting: new Set<Writable>().add(share) }
    this.#lanes.set(partition, lane)
    this.#goOn(lane)
  }

  #goOn(lane: Lane): void {
    if (lane.waiting.size === 0) this.#lanes.delete(lane.partition)
    else if (this.#due.push(lane) === 1) this.#broker.clock.afterPending(this.#beginDue)
  }

  readonly #beginDue = (): void => {
    if (this.#due.length === 0) return
    const due = this.#due
    this.#due = []
    for (const lane of due) this.#begin(lane, begun(lane.waiting))
  }

  #begin(lane: Lane, all: readonly Write[]): void {
    if (all.length === 0) return this.#goOn(lane)
    const send = (): void => void this.#send(all).then(() => this.#goOn(lane))
    const isHere = this.#store.writeHere(
      all.map(({ write }) => write),
      // A failure comes in the midst of a change of leaders, which must end first.
      stored => (ended(all, stored) ? this.#goOn(lane) : this.#broker.clock.afterPending(send)),
    )
    if (!isHere) send()
  }

  /** Repeats the request until its outcome is known: a later one could not name its versions. */
  async #send(all: readonly Write[]): Promise<void> {
    const { peerClient } = this.#broker
    await peerClient.retry(async () => {
      const open = all.filter(({ share }) => !share.isOver)
      if (open.length === 0) return 'abandoned'
      const coordinator = peerClient.coordinatorOf(open[0]!.share.key.group)
      const writes = open.map(({ write }) => write)
      return ended(open, await peerClient.ask(coordinator, messages.writeShares, { writes }))
        ? 'stored'
        : UNKNOWN
    }, Number.POSITIVE_INFINITY)
  }
}

/** Tells the shares what has become of their writes. Returns false if that is not known. */
function ended(all: readonly Write[], stored: Stored | null): boolean {
  if (stored?.errorCode !== KAFKA_ERRORS.NONE) return false
  all.forEach(({ share }, i) => {
    share.endWrite(
      stored.areTaken[i]!,
      stored.spaceForJobs?.[i] ?? (stored.isFull ? 0 : Number.POSITIVE_INFINITY),
    )
  })
  return true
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
    const { group, topicId, partition } = share.key
    writes.push({ share, write: { group, topicId, partition, version, change: storedChange(change) } })
    for (const { job } of change.ranges) bytes += JOB_BYTES + (job?.reason.length ?? 0)
  }
  return writes
}
