import { DmqError, messageOf } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import { sleep, type Timer } from '../../shared/io/clock.ts'
import { SERVED_FROM, supports, whyBelowFloor } from '../../shared/metadata/features.ts'
import type { Image } from '../../shared/metadata/image.ts'
import type { StorageHealth } from '../../shared/protocol/rest/storage-health.ts'
import type { StorageUpdate, StorageUpdateAnswer } from '../../shared/protocol/rest/storage-update.ts'
import { ControllerRequests, type PlaceAtController } from './controller-requests.ts'
import { ControllerSession } from './controller-session.ts'
import type { ChangedPartitions } from './copy/changed-partitions.ts'
import { CopyFile } from './copy/copy-file.ts'
import { CopyKeeper } from './copy/copy-keeper.ts'
import { type KnownController, MetadataCopy, type Outcome } from './copy/metadata-copy.ts'
import { Puller } from './copy/puller.ts'
import { DiskWatch } from './disk-watch.ts'
import { type Heard, type HeartbeatOutcome, Heartbeats } from './heartbeats.ts'
import { InSync } from './in-sync.ts'
import { KeyCheck } from './key-check.ts'
import { LearnedUrls } from './learned-urls.ts'
import { BrokerMeasures } from './measures.ts'
import { deposedText } from './metadata-nodes.ts'
import { MetadataSenders } from './metadata-senders.ts'
import { Pairing } from './pairing.ts'
import { Registration } from './registration.ts'
import type { StorageNodeHooks, StorageNodeOptions, StorageNodeParts } from './storage-node-parts.ts'

const RETRY_MS = 200
/** Limit for a controlled shutdown, and the pause before it asks again whether it is complete. */
const LEAVE_MS_MAX = 5_000
const LEAVE_AGAIN_MS = 100

/**
 * Entry point of this module: a storage node. It finds the controller, registers, holds a session with it, heartbeats, and keeps
 * a copy of the metadata from pushes and pulls, in memory and on disk. One loop; pushes only change the copy, and wake the
 * loop when they leave a gap.
 */
export class StorageNode {
  readonly #options: StorageNodeOptions
  readonly #parts: StorageNodeParts
  readonly #copy: MetadataCopy
  readonly measures = new BrokerMeasures()
  readonly #keeper: CopyKeeper
  readonly #pairing: Pairing
  readonly #registration: Registration
  readonly #key: KeyCheck
  readonly #session: ControllerSession
  readonly #heartbeats: Heartbeats
  /** Requests of this node's broker to the controller. */
  readonly controller: ControllerRequests
  readonly strangers: ForeignNodes
  readonly metadataSenders: MetadataSenders
  readonly #puller: Puller
  readonly #disk: DiskWatch
  /** Null until the node has started. */
  #hooks: StorageNodeHooks | null = null
  #timer: Timer | null = null
  #stopping = false
  #inSync: InSync | null = null
  #turning = false
  #turnAgain = false
  /** The version that the controller had at the last heartbeat. */
  #heardVersion = 0
  /** Reason why no controller is followed; null: one is, or no node was asked yet. */
  #missing: string | null = null
  #probedAt = 0

  constructor(options: StorageNodeOptions, parts: StorageNodeParts) {
    this.#options = options
    this.#parts = parts
    const { metadataNodes, clock, events, disk } = parts
    const { brokerId } = options
    this.#disk = new DiskWatch(parts)

    const copy = parts.copy ?? new MetadataCopy()
    this.#copy = copy
    const pause = (): Promise<void> => new Promise(resolve => clock.afterPending(resolve))
    const file = new CopyFile(disk, options.folder, pause)
    this.#keeper = new CopyKeeper({ copy, file, clock, events })

    this.strangers =
      parts.strangers ??
      new ForeignNodes(
        () => clock.epoch(),
        () => {},
      )
    const learnedUrls = new LearnedUrls(disk, options.folder, [
      this.url,
      ...metadataNodes.nodes.map(({ url }) => url),
    ])
    this.metadataSenders = new MetadataSenders({
      metadataNodes,
      copy,
      learnedUrls,
      strangers: this.strangers,
      clock,
    })

    this.#pairing = new Pairing(
      metadataNodes.nodes,
      brokerId,
      options.pairedMetadataServiceId,
      options.pairTimeoutMs,
    )
    const listeners = () => this.#hooks?.listeners?.() ?? []
    this.#registration = new Registration({ ...options, listeners }, parts)
    this.#key = new KeyCheck(parts)

    this.#session = new ControllerSession({
      ...parts,
      respond: (name, body) => this.#hooks!.respond(name, body),
      lost: () => this.#wake(0),
      refused: (url, reason) => events.sessionRefused({ url, reason }),
      keyShown: (url, finding) => this.#key.shown(url, finding),
    })
    this.#heartbeats = new Heartbeats(brokerId, {
      ...parts,
      copy,
      session: this.#session,
      measures: this.measures,
    })
    const place = (): PlaceAtController | null => this.#placeAtController()
    this.controller = new ControllerRequests({
      http: metadataNodes.http,
      clock: parts.clock,
      session: this.#session,
      place,
    })

    this.#puller = new Puller({
      ...parts,
      copy,
      pairing: this.#pairing,
      measures: this.measures,
      changed: () => this.#changed(),
      diverged: () => this.#reportCopy(),
    })
  }

  get brokerEpoch(): number | null {
    return this.#registration.brokerEpoch
  }

  get metadataVersion(): number {
    return this.#copy.image.version
  }

  /** Null: this process is registered with no controller. */
  #placeAtController(): PlaceAtController | null {
    const url = this.#controllerUrl()
    const { brokerEpoch, brokerId } = this
    // Every request counts as a sign of life, and a node whose disk hangs is to be taken for gone.
    if (url === null || brokerEpoch === null || this.#disk.hangs) return null
    return { url, broker: { brokerId, brokerEpoch } }
  }

  get incarnationId(): string {
    return this.#registration.incarnationId
  }

  get changedPartitions(): ChangedPartitions {
    return this.#copy.changedPartitions
  }

  get clockAheadMs(): number {
    return this.#heartbeats.clockAheadMs
  }

  get lacksController(): boolean {
    return this.#controllerUrl() === null
  }

  get brokerId(): number {
    return this.#options.brokerId
  }

  get url(): string {
    return httpUrl(this.#options.host, this.#options.port)
  }

  /** The metadata of the cluster, as this node knows it. */
  get image(): Image {
    return this.#copy.image
  }

  get clusterId(): string | null {
    return this.#copy.clusterId
  }

  get recoveryEpoch(): number {
    return this.#copy.recoveryEpoch
  }

  /** True if this very process is registered and may lead, by its own copy of the metadata. An older copy says nothing about it. */
  get serves(): boolean {
    return this.#isActive && supports(this.#copy.image.cluster, SERVED_FROM)
  }

  /** Null also while this node's metadata may be old. A broker is made active only when it has caught up. */
  get belowFloor(): string | null {
    const { image } = this.#copy
    const isCurrent = this.#isActive || (this.#heartbeats.isActive && image.version > 0)
    return isCurrent ? whyBelowFloor(image.cluster) : null
  }

  get #isActive(): boolean {
    const { brokerId } = this.#options
    const { image } = this.#copy
    const epoch = this.brokerEpoch
    return epoch !== null && image.broker(brokerId)?.brokerEpoch === epoch && image.isActive(brokerId)
  }

  /** Loads the metadata that the last process left on disk. */
  load(): Promise<void> {
    this.metadataSenders.load()
    return this.#keeper.load()
  }

  start(hooks: StorageNodeHooks): void {
    this.#hooks = hooks
    this.#probedAt = this.#parts.clock.monotonic()
    this.#wake(0)
  }

  async stop(): Promise<void> {
    this.#stopping = true
    this.#timer?.cancel()
    // If no controller answers, the node stops without a controlled shutdown.
    await this.#leave().catch(() => {})
    this.#session.close('the storage node is stopping')
    await this.#keeper.stop()
  }

  /** Controlled shutdown: asks to stop until the controller says that the new leaders know, or until it has taken too long. */
  async #leave(): Promise<void> {
    const { clock } = this.#parts
    const end = clock.monotonic() + LEAVE_MS_MAX
    for (;;) {
      const url = this.#controllerUrl()
      const answer = url === null ? null : await this.#beat(url, true)
      if (answer?.kind !== 'heard' || answer.instructions.includes('SHUT_DOWN')) return
      if (clock.monotonic() > end) return
      await sleep(clock, LEAVE_AGAIN_MS)
    }
  }

  /** Takes a push of the controller. */
  receiveUpdate(update: StorageUpdate): StorageUpdateAnswer {
    if (!this.#copy.isOurs(update.clusterId)) {
      throw new DmqError(
        'CLUSTER_ID_MISMATCH',
        `this storage node belongs to cluster ${this.#copy.clusterId}, the update is of cluster ${update.clusterId}`,
      )
    }

    const current = this.#heard({
      id: update.controllerId,
      url: update.controllerUrl,
      term: update.controllerTerm,
    })
    const outcome = current ? this.#take(update) : 'stale'
    this.measures.pushes[outcome] += 1

    const { version, stateHash } = this.#copy.image
    const gap = outcome === 'gap' || outcome === 'diverged'
    if (outcome === 'gap') void this.#puller.pull(update.version)
    if (outcome === 'diverged') void this.#puller.replace(update.version)
    return { success: current && !gap, version, stateHash, gap }
  }

  #take(update: StorageUpdate): Outcome {
    const before = this.metadataVersion
    // CONTROLLER_CHANGED is a delta without commands: its version and hash tell whether something is missing or wrong.
    const outcome =
      update.updateType === 'FULL_SNAPSHOT' && update.snapshot !== undefined
        ? this.#copy.applySnapshot(update.clusterId, update.recoveryEpoch, update.snapshot)
        : this.#copy.applyDelta(update)
    if (this.metadataVersion > before) {
      this.#parts.events.metadata({ version: this.metadataVersion, by: 'push' })
      this.#changed()
    }
    return outcome
  }

  #changed(): void {
    this.#keeper.changed()
    this.#hooks?.changed?.()
  }

  /** Returns false when the message is of an older term. */
  #heard(controller: KnownController): boolean {
    const before = this.#copy.controller
    if (!this.#copy.heardController(controller)) return false
    if (before?.term === controller.term && before.url === controller.url) return true
    const { id: controllerId, url, term } = controller
    this.#parts.events.controllerFound({ controllerId, url, term })
    // Requests that wait for an answer of the old controller need not wait any more.
    if (before !== null && before.url !== url)
      this.#session.close('this storage node follows another controller')
    this.#wake(0)
    return true
  }

  // The loop.

  #wake(delayMs: number): void {
    if (this.#stopping) return
    if (this.#turning) this.#turnAgain = true
    this.#timer?.cancel()
    this.#timer = this.#parts.clock.timer(delayMs, () => void this.#turn())
  }

  /** One turn: find the controller if it is unknown, register if that is due, else heartbeat. Never throws. */
  async #turn(): Promise<void> {
    if (this.#turning) return
    this.#turning = true

    const controller = await this.#currentController()
    // This turn serves a controller that it has just found; no other turn is needed.
    this.#turnAgain = false
    try {
      // No record can be written here. Without a session this node counts as lost, and others lead.
      if (this.#disk.check()) this.#session.close('the disk of the storage node hangs')
      else if (controller !== null) await this.#serve(controller.url)
    } catch (error) {
      this.#lost(controller, messageOf(error))
    }

    this.#turning = false
    const settled = this.#faults().length === 0
    const { heartbeatIntervalMs } = this.#options
    this.#wake(this.#turnAgain ? 0 : settled ? heartbeatIntervalMs : Math.min(RETRY_MS, heartbeatIntervalMs))
    void this.#probe()
  }

  async #serve(url: string): Promise<void> {
    this.#pair()
    const amendable = { clusterId: this.#copy.clusterId, pairedMetadataServiceId: this.#pairing.pairedId }
    if (await this.#isUnauthenticated(url)) return
    if (this.#registration.isDue(amendable)) await this.#registration.register(url, amendable)

    const answer = await this.#beat(url, false)
    // This node was unregistered, or another process registered: the next turn registers again.
    if (answer?.kind === 'forgotten') this.#registration.forget()
    if (answer?.kind !== 'heard') return

    if (answer.metadataNodes !== undefined) this.metadataSenders.learn(answer.metadataNodes)
    await this.#catchUp(answer)
    // The controller lets it take part as soon as it hears that this node has caught up.
    if (!this.#heartbeats.isActive && this.metadataVersion > answer.said.version) this.#turnAgain = true
    this.#hooks?.changed?.()
  }

  /** Returns whether this node has another cluster key than the controller. If so, it neither registers nor sends heartbeats. */
  async #isUnauthenticated(url: string): Promise<boolean> {
    const { brokerId, incarnationId } = this
    if (this.brokerEpoch === null || this.#key.isUnauthenticated)
      await this.#key.ask(url, { brokerId, incarnationId, brokerEpoch: this.brokerEpoch ?? 0 })
    return this.#key.isUnauthenticated
  }

  /** Null while none is known. */
  #controllerUrl(): string | null {
    const url = this.#copy.controller?.url ?? ''
    return url === '' ? null : url
  }

  async #currentController(): Promise<KnownController | null> {
    if (this.#controllerUrl() !== null) return this.#copy.controller
    const found = await this.#parts.metadataNodes.findController()
    const isFollowed = typeof found !== 'string' && this.#heard(found)
    // A push may have named a newer controller in the meantime.
    const missing = isFollowed || this.#controllerUrl() !== null ? null : this.#missingText(found)
    if (missing !== null && missing !== this.#missing)
      this.#parts.events.controllerMissing({ reason: missing })
    this.#missing = missing
    return missing === null ? this.#copy.controller : null
  }

  #missingText(found: KnownController | string): string {
    return typeof found === 'string' ? found : deposedText(found, this.#copy.controller?.term ?? 0)
  }

  /** Forgets a controller that did not answer, unless a push has named another one in the meantime. */
  #lost(asked: KnownController | null, reason: string): void {
    if (asked === null || this.#copy.controller?.url !== asked.url) return
    this.#parts.events.controllerLost({ url: asked.url, reason })
    this.#session.close('the storage node gets no answer')
    this.#copy.forgetController()
  }

  /** Null: this node is not registered, and there is nothing to say. */
  async #beat(url: string, wantShutdown: boolean): Promise<HeartbeatOutcome | null> {
    const { brokerEpoch, incarnationId } = this
    if (brokerEpoch === null) return null
    const { brokerId, resources } = this.#options
    if (!wantShutdown) this.#session.follow(url, { brokerId, brokerEpoch, incarnationId })
    return this.#heartbeats.beat(url, {
      brokerEpoch,
      pairedMetadataServiceId: this.#pairing.pairedId,
      ...(wantShutdown ? { wantShutdown } : {}),
      ...(resources === undefined ? {} : { resources: resources() }),
      ...(this.#hooks?.health === undefined
        ? {}
        : { health: { records: this.#health(this.#hooks.health()) } }),
    })
  }

  #health(records: StorageHealth): StorageHealth {
    const strangers = this.strangers.recent
    return strangers.length === 0 ? records : { ...records, strangers }
  }

  /** Pulls only metadata that no push has brought from one heartbeat to the next. */
  async #catchUp({ currentVersion, instructions, said }: Heard): Promise<void> {
    const expected = this.#heartbeats.isActive ? this.#heardVersion : currentVersion
    this.#heardVersion = currentVersion
    const wrong = instructions.includes('PULL_SNAPSHOT') && this.#copy.isAt(said)
    if (wrong) await this.#puller.replace(currentVersion)
    else if (this.#puller.isWrong || this.metadataVersion < expected) await this.#puller.pull(expected)
  }

  /** Reports the copy to the controller before it is replaced: the controller then knows which node was wrong, and with what. */
  async #reportCopy(): Promise<void> {
    const place = this.#placeAtController()
    if (place === null) return
    const { brokerEpoch } = place.broker
    const pairedMetadataServiceId = this.#pairing.pairedId
    await this.#heartbeats.beat(place.url, { brokerEpoch, pairedMetadataServiceId }).catch(() => {})
  }

  #pair(): void {
    const before = this.#pairing.pairedId
    this.#pairing.review(this.#copy.image.brokers(), this.#parts.clock.monotonic())
    const metadataServiceId = this.#pairing.pairedId
    if (metadataServiceId !== null && metadataServiceId !== before)
      this.#parts.events.paired({ metadataServiceId, before })
  }

  async #probe(): Promise<void> {
    const now = this.#parts.clock.monotonic()
    if (this.#stopping || now - this.#probedAt < this.#pairing.probeMs) return
    this.#probedAt = now
    await this.#puller.probe()
  }

  // Status.

  /** Returns the status of this node, without its partitions. */
  summary() {
    const { brokerId, host, port, rack } = this.#options
    const { image, controller, clusterId } = this.#copy

    return {
      brokerId,
      incarnationId: this.incarnationId,
      host,
      port,
      rack,
      clusterId,
      brokerEpoch: this.brokerEpoch,
      status: this.#heartbeats.status,
      metadataVersion: image.version,
      stateHash: image.stateHash,
      savedMetadataVersion: this.#keeper.savedVersion,
      pairedMetadataServiceId: this.#pairing.pairedId,
      controller:
        controller === null
          ? null
          : { controllerId: controller.id, url: controller.url, term: controller.term },
      session: this.#session.isOpen,
    }
  }

  readiness(): { ready: boolean; reasons: string[] } {
    const reasons = [...this.#faults(), this.#hooks?.recordsFault?.() ?? null].filter(fault => fault !== null)
    return { ready: reasons.length === 0, reasons }
  }

  /** {@link InSync} */
  whyNotInSync(): string[] {
    if (this.#stopping) return ['the node is stopping']
    if (this.#disk.hangs) return ['the disk hangs']
    this.#inSync ??= new InSync(this.#options.brokerId)
    if (!this.#inSync.isReached && !this.serves)
      return [this.#faults()[0] ?? 'its metadata is not up to date yet']
    return [this.#inSync.fault(this.#copy.image)].filter(fault => fault !== null)
  }

  /** Returns what keeps this node from taking part in the cluster. */
  #faults(): string[] {
    const reasons: string[] = []
    if (this.#key.fault !== null) reasons.push(this.#key.fault)
    if (this.#disk.hangs) reasons.push('the disk hangs')
    if (this.#controllerUrl() === null)
      reasons.push(
        this.#missing === null ? 'no controller is known' : `follows no controller: ${this.#missing}`,
      )
    if (this.brokerEpoch === null) reasons.push('not registered')
    else if (!this.#heartbeats.isActive) reasons.push(`status is ${this.#heartbeats.status}`)
    else if (this.belowFloor !== null) reasons.push(this.belowFloor)
    return reasons
  }
}
