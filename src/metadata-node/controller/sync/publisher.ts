import { backoffMs } from 'dmq-wire/base/backoff'
import { DmqError } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { exchange, successOf } from 'dmq-wire/rest/client/call'
import { RequestFailed, reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest, Success } from 'dmq-wire/rest/request'
import { requestWithText, targetOf } from 'dmq-wire/rest/request'
import type { Clock } from '../../../shared/io/clock.ts'
import { type ClusterKey, proverOf } from '../../../shared/io/cluster-key.ts'
import type { HttpSender } from '../../../shared/io/http-client.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import type { BrokerLinks } from '../brokers/broker-links.ts'
import type { ControllerEvents } from '../events.ts'
import { type ControllerIdentity, updateFor } from './storage-update.ts'
import { type Acknowledged, newSubscriber, type Subscriber } from './subscriber.ts'

export type PublisherParts = {
  readonly metadata: MetadataState
  readonly key: ClusterKey
  readonly http: HttpSender
  readonly clock: Clock
  readonly links: BrokerLinks
  readonly events: ControllerEvents
  /** Pushes of all leaderships of this process. */
  readonly counts: { done: number; failed: number }
}

export type PushStatus = {
  readonly brokerId: number
  /** Version that the node was last known to have; null: it has not answered in this term. */
  readonly version: number | null
  /** Pushes that failed since the last one that did not. */
  readonly failures: number
}

type Push = typeof routes.receiveMetadata

const RETRY_MS = { first: 50, max: 5_000 }
/** Pause before a node that fetches the whole image is asked again whether it has it. */
const REPAIR_RETRY_MS = 250
const PUSH_TIMEOUT_MS = 5_000
/** A node that has been ahead of the controller for this long has wrong metadata. */
const AHEAD_MS = 5_000

/**
 * Brings new metadata to every storage node after each commit: what the node lacks, coalesced, one request under way
 * per node, on its session if it holds one and by HTTP if not. A node is first told who the controller is
 * (CONTROLLER_CHANGED), and answers with the version it has. Every answer has the state hash as well. A node with
 * another hash than this node had at the same version is reported, and told to fetch the whole image.
 */
export class Publisher {
  readonly #identity: ControllerIdentity
  readonly #parts: PublisherParts
  readonly #subscribers = new Map<number, Subscriber>()
  readonly #unlisten: () => void
  #stopped = false
  #scheduled = false

  constructor(identity: ControllerIdentity, parts: PublisherParts) {
    this.#identity = identity
    this.#parts = parts
    this.#unlisten = parts.links.onOpened(brokerId => this.#retryNow(brokerId))
  }

  /** Must be called after every commit. All commits of one turn of the event loop are sent together. */
  publish(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#parts.clock.afterPending(() => {
      this.#scheduled = false
      if (!this.#stopped) this.#sendToAll()
    })
  }

  /** Sends to every registered storage node that lacks something. */
  #sendToAll(): void {
    const { image } = this.#parts.metadata
    for (const broker of image.brokers()) this.#subscribe(broker)
    for (const [brokerId, subscriber] of this.#subscribers) {
      if (image.broker(brokerId) === undefined) this.#forget(subscriber)
      else this.#send(subscriber)
    }
  }

  /** Returns the version that the storage node has, by its last heartbeat or answer; 0: it has not said in this term. */
  versionOf(brokerId: number): number {
    return this.#subscribers.get(brokerId)?.version ?? 0
  }

  status(): PushStatus[] {
    return this.subscribers().map(({ broker, version, failures }) => ({
      brokerId: broker.brokerId,
      version,
      failures,
    }))
  }

  /** Returns the storage nodes, sorted by broker id. */
  subscribers(): readonly Readonly<Subscriber>[] {
    return [...this.#subscribers.values()].sort((a, b) => a.broker.brokerId - b.broker.brokerId)
  }

  /** Sends everything to a storage node, whatever it has. Resolves with its answer; throws when it does not take it. */
  pushAll(brokerId: number): Promise<Acknowledged> {
    const broker = this.#parts.metadata.image.broker(brokerId)
    if (broker === undefined) throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
    this.#subscribe(broker)
    const answer = Promise.withResolvers<Acknowledged>()
    this.#subscribers.get(brokerId)!.whole.push(answer)
    this.#retryNow(brokerId)
    return answer.promise
  }

  /** Takes a storage node's report of its metadata. Returns false when this node had another hash at the same version. Clients may leave out the hash. */
  reported(brokerId: number, version: number, stateHash?: string): boolean {
    const subscriber = this.#subscribers.get(brokerId)
    if (subscriber === undefined) return true

    // A known version that this node has not reached is from before a recovery of the cluster: it counts no more.
    const { version: known } = subscriber
    // The node has pulled what a push could not bring: the next push need not wait.
    if (known !== null && version > known && subscriber.failures === 0) subscriber.retryAt = 0
    if (known === null || version > known || known > this.#parts.metadata.image.version)
      subscriber.version = version

    if (stateHash === undefined) return true
    subscriber.stateHash = stateHash
    this.#compare(subscriber, version, stateHash)
    if (subscriber.repair) this.#send(subscriber)
    return !subscriber.repair
  }

  /**
   * Takes the report of a storage node whose metadata is from before a recovery. The node is told who the controller is
   * until it has noticed that, and pulled.
   */
  reportedOther(brokerId: number): void {
    const subscriber = this.#subscribers.get(brokerId)
    if (subscriber === undefined) return
    subscriber.version = null
    this.#send(subscriber)
  }

  stop(): void {
    this.#stopped = true
    this.#unlisten()
    for (const subscriber of this.#subscribers.values()) this.#forget(subscriber)
  }

  /** A new incarnation knows nothing yet; the same one may have amended its address. */
  #subscribe(broker: Broker): void {
    const known = this.#subscribers.get(broker.brokerId)
    if (known?.broker.brokerEpoch === broker.brokerEpoch) {
      known.broker = broker
      return
    }
    if (known !== undefined) this.#forget(known)
    this.#subscribers.set(broker.brokerId, newSubscriber(broker, known))
  }

  #forget(subscriber: Subscriber): void {
    this.#subscribers.delete(subscriber.broker.brokerId)
    subscriber.timer?.cancel()
    const reason = 'it registered again, was removed, or this node is not the controller any more'
    for (const waiting of subscriber.whole.splice(0)) waiting.reject(new Error(reason))
  }

  #retryNow(brokerId: number): void {
    const subscriber = this.#subscribers.get(brokerId)
    if (subscriber === undefined) return
    subscriber.retryAt = 0
    this.#send(subscriber)
  }

  #send(subscriber: Subscriber): void {
    if (this.#stopped || subscriber.busy || !this.#lacks(subscriber)) return
    if (this.#parts.clock.monotonic() < subscriber.retryAt) return
    subscriber.busy = true
    void this.#exchange(subscriber).finally(() => {
      subscriber.busy = false
      this.#again(subscriber)
    })
  }

  #lacks({ version, repair, whole }: Subscriber): boolean {
    return version === null || version < this.#parts.metadata.image.version || repair || whole.length > 0
  }

  /** The image may have moved on while the request was under way. */
  #again(subscriber: Subscriber): void {
    if (this.#stopped || this.#subscribers.get(subscriber.broker.brokerId) !== subscriber) return
    const waitMs = subscriber.retryAt - this.#parts.clock.monotonic()
    subscriber.timer?.cancel()
    if (waitMs > 0) subscriber.timer = this.#parts.clock.timer(waitMs, () => this.#again(subscriber))
    else this.#send(subscriber)
  }

  async #exchange(subscriber: Subscriber): Promise<void> {
    const { clock, metadata } = this.#parts
    const { host, port } = subscriber.broker
    const request = requestWithText(routes.receiveMetadata, updateFor(this.#identity, metadata, subscriber))
    const url = `${httpUrl(host, port)}${targetOf(request)}`
    // This request does not serve callers that ask for everything after this point.
    const whole = subscriber.whole.splice(0)
    subscriber.lastPushAt = clock.epoch()

    try {
      const { status, body } = await this.#deliver(subscriber.broker, request)
      // A broker of another make may answer anything.
      const { version, stateHash = null } = body ?? {}
      if (status !== 200 || typeof version !== 'number') throw new Error(`it answered ${status}`)

      this.#succeeded(subscriber, url, version, stateHash)
      for (const waiting of whole) waiting.resolve({ version, stateHash })
    } catch (error) {
      const reason = whyUndelivered(error)
      this.#failed(subscriber, url, reason)
      for (const waiting of whole) waiting.reject(new Error(reason))
    }
  }

  async #deliver(
    { brokerId, brokerEpoch, host, port }: Broker,
    request: RestRequest<Push>,
  ): Promise<Success<Push>> {
    const { links, http, key, clock } = this.#parts
    const link = links.of(brokerId, brokerEpoch)
    if (link === undefined)
      return exchange(
        { http, url: httpUrl(host, port), timeoutMs: PUSH_TIMEOUT_MS, prove: proverOf(key, clock) },
        request,
      )
    return successOf(request, await link.request(request.route.name, `${request.body}`, PUSH_TIMEOUT_MS))
  }

  #succeeded(subscriber: Subscriber, url: string, version: number, stateHash: string | null): void {
    const { clock, events, metadata } = this.#parts
    const { brokerId } = subscriber.broker
    this.#parts.counts.done += 1
    if (subscriber.failures > 0) events.pushRecovered({ brokerId, url, version })

    // A node that has a gap pulls by itself. Another push at once would only be in its way.
    const stuck = subscriber.version === version && version < metadata.image.version
    subscriber.failures = 0
    subscriber.lastFailure = null
    subscriber.failureIsTold = false
    subscriber.lastAckAt = clock.epoch()
    subscriber.version = version
    subscriber.stateHash = stateHash
    subscriber.retryAt = stuck ? clock.monotonic() + RETRY_MS.first : 0

    if (stateHash !== null) this.#compare(subscriber, version, stateHash)
    if (subscriber.repair) subscriber.retryAt = clock.monotonic() + REPAIR_RETRY_MS
  }

  /** Compares only the hashes of our storage nodes. Plain clients do not keep our hash: what they report is shown, and nothing follows from it. */
  #compare(subscriber: Subscriber, version: number, stateHash: string): void {
    if (subscriber.broker.incarnationId === null) return

    const { metadata, events, clock } = this.#parts
    const agrees = this.#isAheadForLong(subscriber, version)
      ? false
      : metadata.hashes.agrees(version, stateHash)
    if (agrees === null) return

    const begins = !agrees && !subscriber.repair
    subscriber.repair = !agrees
    if (!begins) return

    const expected = metadata.hashes.at(version) ?? `none: version ${version} is not reached yet`
    subscriber.divergences += 1
    subscriber.lastDivergence = { at: clock.epoch(), version, stateHash, expected }
    events.diverged({ kind: 'storage', nodeId: subscriber.broker.brokerId, version, stateHash, expected })
  }

  /** Returns whether the node has been ahead for too long. For a moment it may be: it may have its version from another metadata node that has applied more. */
  #isAheadForLong(subscriber: Subscriber, version: number): boolean {
    const { metadata, clock } = this.#parts
    const ahead = version > metadata.image.version
    subscriber.aheadSince = ahead ? (subscriber.aheadSince ?? clock.monotonic()) : null
    return subscriber.aheadSince !== null && clock.monotonic() - subscriber.aheadSince >= AHEAD_MS
  }

  #failed(subscriber: Subscriber, url: string, reason: string): void {
    const { clock, events, metadata } = this.#parts
    this.#parts.counts.failed += 1
    subscriber.failures += 1
    subscriber.lastFailure = reason

    const { brokerId } = subscriber.broker
    // A failure is expected while the broker is OFFLINE. It is reported once the broker is active and still takes nothing.
    if (!subscriber.failureIsTold && metadata.image.isActive(brokerId)) {
      subscriber.failureIsTold = true
      events.pushFailed({ brokerId, url, reason })
    }

    const delayMs = backoffMs(RETRY_MS, subscriber.failures)
    subscriber.retryAt = clock.monotonic() + delayMs
  }
}

/** Returns the message of a refusal. */
function whyUndelivered(error: unknown): string {
  if (!(error instanceof RequestFailed) || error.answer === null) return reasonOf(error)
  return `it answered ${error.answer.status}${error.code.startsWith('HTTP_') ? '' : `: ${error.message}`}`
}
