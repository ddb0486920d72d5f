import { DmqError } from 'dmq-wire/base/errors'
import type { Clock, Timer } from '../../../shared/io/clock.ts'
import type { HttpSender } from '../../../shared/io/http-client.ts'
import {
  type Broker,
  type BrokerRegistration,
  type Drain,
  isActiveStatus,
} from '../../../shared/metadata/broker.ts'
import { isRefilled } from '../../../shared/metadata/commands/note-refill.ts'
import { hasFault } from '../../../shared/metadata/commands/note-write-fault.ts'
import type { RegisterBrokerCommand } from '../../../shared/metadata/commands/register-broker.ts'
import {
  isRepeat,
  lateFault,
  notRegistered,
  type RecoveryProof,
} from '../../../shared/metadata/commands/register-broker.ts'
import {
  DAMAGE_IS_PER_PARTITION,
  FULL_DISKS_YIELD,
  JOURNAL_LENGTHS_ARE_KEPT,
  MISSING_DISKS_ARE_KEPT,
  supports,
} from '../../../shared/metadata/features.ts'
import { returningDisk } from '../../../shared/metadata/missing-disks.ts'
import { storageHealthIn } from '../../../shared/protocol/rest/storage-health.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import type { ControllerEvents } from '../events.ts'
import { ownWrite, type Proposer, type Write } from '../proposer.ts'
import { checkHost } from './host-check.ts'
import { liveIncarnation } from './incarnation-probe.ts'
import type { Lateness } from './lateness.ts'
import { LossWatch } from './loss-watch.ts'
import { type BrokerReport, Sessions } from './sessions.ts'

export type Heartbeat = BrokerReport & {
  readonly metadataVersion: number
  readonly brokerEpoch?: number | undefined
  readonly wantFence?: boolean
  readonly wantShutdown?: boolean
}

/** The controller's answer to a heartbeat: it tells the broker what to do. */
export type HeartbeatVerdict = {
  readonly broker: Broker
  /** The controlled shutdown is complete: the broker leads nothing, and the new leaders know. */
  readonly mayStop: boolean
}

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly http: HttpSender
  readonly events: ControllerEvents
  /** Returns the metadata version that a broker has; 0: it has not said. */
  readonly versionOf: (brokerId: number) => number
  /** Called when the heartbeats of a broker begin to be late. */
  readonly becameLate: (brokerId: number) => void
}

const CHECK_INTERVAL_MS = 200

/**
 * Registers, watches, stops and fences brokers. Heartbeats are soft state of one leadership; every decision that follows
 * from them is a command. A new controller gives every broker a full session, and looks at each of them at once.
 */
export class BrokerLifecycle {
  readonly #parts: Parts
  readonly #sessionTimeoutMs: number
  readonly sessions: Sessions
  readonly #losses: LossWatch
  /** Brokers whose OFFLINE is proposed and not yet decided. */
  readonly #fencing = new Set<number>()
  /** By broker: the last process that has claimed the broker's own address while the broker answered there. */
  readonly #copies = new Map<number, string | null>()
  #late = new Set<number>()
  #timer: Timer

  constructor(sessionTimeoutMs: number, parts: Parts) {
    this.#parts = parts
    this.#sessionTimeoutMs = sessionTimeoutMs
    this.sessions = new Sessions(sessionTimeoutMs, this.#now())
    this.#losses = this.#lossWatch()
    this.#timer = parts.clock.timer(CHECK_INTERVAL_MS, () => this.#checkSessions())
    void this.#losses.lookAtAll(this.#unfenced().filter(({ incarnationId }) => incarnationId !== null))
  }

  #lossWatch(): LossWatch {
    const { clock, http, metadata, events } = this.#parts
    return new LossWatch({
      clock,
      http,
      broker: brokerId => metadata.image.broker(brokerId),
      unfenced: () => this.#unfenced().length,
      heardSince: (brokerId, time) =>
        (this.sessions.heardAgeMs(brokerId, this.#now()) ?? Infinity) < this.#now() - time,
      dead: (broker, reason) => this.#fence(broker, reason, 'lost connection'),
      suspectsItself: brokerIds => events.manyLost({ brokerIds }),
    })
  }

  end(): void {
    this.#timer.cancel()
    this.#losses.stop()
  }

  // Registration.

  /** Returns whether the registration was new (else it repeated one that is in force). */
  async register(registration: BrokerRegistration, proof: RecoveryProof, write: Write): Promise<boolean> {
    const { brokerId } = registration
    const before = this.#parts.metadata.image.broker(brokerId)
    const repeat = before !== undefined && isRepeat(before, registration)
    const late = repeat ? null : lateFault(before, { brokerId, ...proof })
    if (late !== null) throw new DmqError(late.rejected, late.message, late.details)
    if (before !== undefined && !repeat) await this.#refuseDuplicate(before, registration)

    const isBack = before !== undefined && returningDisk(before, { ...registration, ...proof }) !== undefined
    const lacksRecords = before !== undefined && !isBack && this.#lacksRecords(before, registration)
    // A late repeat names fewer frames than the heartbeats since. That is no loss: the broker stays in its ISRs.
    if (lacksRecords && !repeat && proof.previousBrokerEpoch !== null)
      this.#parts.events.brokerLacksRecords({ brokerId })

    // The session begins before the commit, because the command may be applied after this request has timed out. The new
    // process must not be fenced then for the silence of the old one.
    this.sessions.heard(brokerId, this.#now())
    await this.#parts.proposer.submit(write, () => {
      // Not earlier: a new cluster has its level only when the proposer takes writes.
      checkHost(this.#parts.metadata.image, registration)
      return {
        type: 'RegisterBrokerCommand',
        ...registration,
        ...(lacksRecords ? { previousBrokerEpoch: null } : this.#inForce(proof)),
        ...this.#replaced(before, proof),
      }
    })

    // Not before the commit: what the process before has reported is needed for the next attempt.
    if (repeat) this.sessions.heard(brokerId, this.#now())
    else this.sessions.renew(brokerId, this.#now())
    return !repeat
  }

  /**
   * Returns whether the broker's journal was longer before. The epoch on its disk cannot tell: a copy of the disk from after the last start has
   * the right one.
   */
  #lacksRecords(before: Broker, { resources }: BrokerRegistration): boolean {
    const known = this.sessions.resourcesOf(before).journalFrames ?? 0
    return (resources.journalFrames ?? known) < known
  }

  /** Drops the proof of a broker with damage while the cluster is below the level at which damage is reported for each partition. */
  #inForce({ replacesEpoch: _, ...proof }: RecoveryProof): RecoveryProof {
    const { cluster } = this.#parts.metadata.image
    const isTold = supports(cluster, DAMAGE_IS_PER_PARTITION)
    return proof.damaged === undefined || isTold ? proof : { previousBrokerEpoch: null }
  }

  /** Returns what a registration says of the process that it replaces. Older levels have no place for that. */
  #replaced(
    before: Broker | undefined,
    { replacesEpoch }: RecoveryProof,
  ): Pick<RegisterBrokerCommand, 'replacesEpoch' | 'lastJournalFrames'> {
    if (!supports(this.#parts.metadata.image.cluster, MISSING_DISKS_ARE_KEPT)) return {}
    const lastJournalFrames = before && this.sessions.resourcesOf(before).journalFrames
    return {
      ...(replacesEpoch === undefined ? {} : { replacesEpoch }),
      ...(lastJournalFrames === undefined ? {} : { lastJournalFrames }),
    }
  }

  /**
   * Throws DUPLICATE_BROKER while the session of another process lasts, unless that process is proven to be gone. Without a session,
   * a broker gets another address only if it does not answer at the one that it has: the newcomer may run on a copy of its disk.
   */
  async #refuseDuplicate(before: Broker, registration: BrokerRegistration): Promise<void> {
    const { brokerId, host, port, status } = before
    const isLive = this.sessions.isLive(brokerId, this.#now()) && status !== 'OFFLINE'
    const moves = host !== registration.host || port !== registration.port
    const isCopy = this.#copies.get(brokerId) === registration.incarnationId
    if (before.incarnationId === null || (!isLive && !moves && !isCopy)) return
    const found = await liveIncarnation(this.#parts.http, before)
    if (found === registration.incarnationId) return
    // Its original may only be restarting.
    if (isCopy)
      throw new DmqError(
        'DUPLICATE_BROKER',
        `this process calls itself broker ${brokerId} at ${host}:${port}, where another process has answered. Stop it, or give it a cluster of its own with dmq clone.`,
        { brokerId, host, port, isRunning: true },
      )
    if (found === 'gone') return
    const isRunning = found === before.incarnationId
    if (!isLive && !isRunning) return
    if (isRunning && !moves) this.#copies.set(brokerId, registration.incarnationId)

    const heard = isLive ? `was heard ${Math.round(this.heardAgeMs(brokerId) ?? 0)} ms ago` : 'still answers'
    throw new DmqError(
      'DUPLICATE_BROKER',
      `broker ${brokerId} is registered by another process at ${host}:${port}, which ${heard}. Stop that process, or give this one another id.`,
      { brokerId, host, port, isRunning },
    )
  }

  async unregister(brokerId: number, force: boolean, write: Write): Promise<void> {
    await this.#parts.proposer.submit(write, () => ({ type: 'UnregisterBrokerCommand', brokerId, force }))
    this.sessions.forget(brokerId)
  }

  async drain(brokerId: number, mode: Drain['mode'] | null, write: Write): Promise<void> {
    await this.#parts.proposer.submit(write, () => ({ type: 'DrainBrokerCommand', brokerId, mode }))
  }

  // Signs of life.

  /** A sign of life that says nothing else. */
  heard(brokerId: number): void {
    this.sessions.heard(brokerId, this.#now())
  }

  /** The connection of a broker ended without a word. */
  connectionLost(brokerId: number, brokerEpoch: number): void {
    const broker = this.#parts.metadata.image.broker(brokerId)
    if (broker?.brokerEpoch === brokerEpoch && broker.status !== 'OFFLINE')
      this.#losses.lost(brokerId, brokerEpoch)
  }

  /** Brings the broker ONLINE when it may be, and through its shutdown when it asks to stop. */
  async heartbeat(brokerId: number, heartbeat: Heartbeat): Promise<HeartbeatVerdict> {
    const broker = this.known(brokerId, heartbeat.brokerEpoch)
    this.sessions.heard(brokerId, this.#now())
    this.sessions.reported(brokerId, reportOf(heartbeat))
    if (heartbeat.wantFence === true) await this.#setStatus(broker, 'OFFLINE', 'it asked to be fenced')
    else if (heartbeat.wantShutdown === true) return this.#shutDown(broker)
    else {
      // First, so that a broker which starts with a full disk does not lead for a moment.
      await this.#noteFault(broker, heartbeat)
      await this.#unfence(broker, heartbeat.metadataVersion)
    }
    this.#noteRefill(broker)
    return { broker: this.#current(broker), mayStop: false }
  }

  async #unfence(broker: Broker, metadataVersion: number): Promise<void> {
    const caughtUp = broker.incarnationId === null || metadataVersion >= broker.brokerEpoch
    if (broker.status === 'OFFLINE' && caughtUp) await this.#setStatus(broker, 'ONLINE', 'heartbeats arrive')
  }

  /** If the command is lost, the next heartbeat proposes it again. */
  async #noteFault(broker: Broker, { health }: Heartbeat): Promise<void> {
    const { proposer, metadata } = this.#parts
    const told = storageHealthIn(health)
    const fault = told?.fault ?? null
    if (told === null || hasFault(broker, fault) || !supports(metadata.image.cluster, FULL_DISKS_YIELD))
      return
    const { brokerId, brokerEpoch } = broker
    await proposer
      .propose({ type: 'NoteWriteFaultCommand', brokerId, brokerEpoch, fault }, ownWrite('heartbeat'))
      .catch(() => {})
  }

  /** The heartbeat does not wait for it. If the command is lost, the next heartbeat proposes it again. */
  #noteRefill(broker: Broker): void {
    const { proposer, metadata } = this.#parts
    if (!isRefilled(metadata.image, broker)) return
    proposer
      .propose({ type: 'NoteRefillCommand', brokerId: broker.brokerId }, ownWrite('heartbeat'))
      .catch(() => {})
  }

  /** Controlled shutdown (KIP-841): the broker leaves every ISR and leads nothing. It may stop when the new leaders know. */
  async #shutDown(broker: Broker): Promise<HeartbeatVerdict> {
    const { brokerId, brokerEpoch: epoch } = broker
    const begins = isActiveStatus(broker.status)
    if (begins) await this.#setStatus(broker, 'SHUTTING_DOWN', 'it asked to stop')

    // A broker that was fenced during its shutdown and came back begins again: the others have to know the new changes.
    if (begins || this.sessions.shutdownOf(brokerId)?.epoch !== epoch)
      this.sessions.shutsDown(brokerId, {
        epoch,
        version: this.#parts.metadata.image.version,
        since: this.#now(),
      })

    const mayStop = this.#othersKnow(brokerId)
    if (mayStop) {
      await this.#setStatus(this.#current(broker), 'OFFLINE', 'it stopped')
      this.sessions.shutsDown(brokerId, null)
    }
    return { broker: this.#current(broker), mayStop }
  }

  /** Returns whether every active broker has applied what the shutdown changed. A broker that hangs is waited for no longer than one session. */
  #othersKnow(brokerId: number): boolean {
    const { version, since } = this.sessions.shutdownOf(brokerId)!
    if (this.#now() - since > this.#sessionTimeoutMs) return true
    return this.#parts.metadata.image
      .brokers()
      .filter(
        other => other.brokerId !== brokerId && other.incarnationId !== null && isActiveStatus(other.status),
      )
      .every(({ brokerId: other }) => this.#parts.versionOf(other) >= version)
  }

  /** Throws UNKNOWN_BROKER and STALE_BROKER_EPOCH. */
  known(brokerId: number, epoch: number | undefined): Broker {
    const broker = this.#parts.metadata.image.broker(brokerId)
    if (broker === undefined) throw new DmqError('UNKNOWN_BROKER', ...notRegistered(brokerId))

    if (epoch === undefined && broker.incarnationId !== null) {
      throw new DmqError(
        'INVALID_REQUEST',
        `brokerEpoch is missing: broker ${brokerId} registered with an incarnation, so its heartbeats carry the epoch it got`,
      )
    }

    if (epoch === undefined || epoch === broker.brokerEpoch) return broker
    throw new DmqError(
      'STALE_BROKER_EPOCH',
      `broker epoch ${epoch} was given, broker ${brokerId} has epoch ${broker.brokerEpoch}: register again`,
    )
  }

  /** Milliseconds since the last sign of life; null where this node does not know. */
  heardAgeMs(brokerId: number): number | null {
    return this.sessions.heardAgeMs(brokerId, this.#now())
  }

  get sessionCount(): number {
    return this.sessions.liveCount(this.#now())
  }

  /** Returns whether the broker's heartbeats are late and it is not fenced yet. */
  isUnreachable(broker: Broker): boolean {
    return this.lateness(broker) !== null
  }

  /** Null: it is not UNREACHABLE. */
  lateness({ brokerId, status }: Broker): Lateness | null {
    const sessionTimeoutMs = this.#sessionTimeoutMs
    const silentMs = this.sessions.silentMs(brokerId, this.#now())
    if (!isActiveStatus(status) || silentMs === null || silentMs <= sessionTimeoutMs / 2) return null
    return { heardAgeMs: this.heardAgeMs(brokerId), silentMs, sessionTimeoutMs }
  }

  /** Returns the ids of all brokers that are unreachable now. */
  unreachable(): number[] {
    const brokers = this.#parts.metadata.image.brokers().filter(broker => this.isUnreachable(broker))
    return brokers.map(({ brokerId }) => brokerId)
  }

  #tellLate(): void {
    const late = new Set(this.unreachable())
    for (const brokerId of late.difference(this.#late)) this.#parts.becameLate(brokerId)
    this.#late = late
  }

  // Fencing.

  #checkSessions(): void {
    const unfenced = this.#unfenced().map(({ brokerId }) => brokerId)
    for (const brokerId of this.sessions.expired(unfenced, this.#now(), CHECK_INTERVAL_MS)) {
      const broker = this.#parts.metadata.image.broker(brokerId)!
      const stopping = broker.status === 'SHUTTING_DOWN'
      this.#fence(
        broker,
        stopping ? 'it stopped' : `no heartbeat for ${this.#sessionTimeoutMs} ms`,
        'session timeout',
      )
    }

    this.#tellLate()
    this.#timer = this.#parts.clock.timer(CHECK_INTERVAL_MS, () => this.#checkSessions())
  }

  #fence(broker: Broker, reason: string, by: string): void {
    const { brokerId } = broker
    if (this.#fencing.has(brokerId)) return
    this.#fencing.add(brokerId)
    // Leadership may be lost meanwhile: then the next controller decides again.
    this.#setStatus(broker, 'OFFLINE', reason, by)
      .catch(() => {})
      .finally(() => this.#fencing.delete(brokerId))
  }

  async #setStatus(
    broker: Broker,
    status: 'ONLINE' | 'SHUTTING_DOWN' | 'OFFLINE',
    reason: string,
    by = 'heartbeat',
  ): Promise<void> {
    const { brokerId, brokerEpoch } = broker
    const kept = status === 'OFFLINE' ? this.#journalLength(broker) : {}
    const command = {
      type: 'UpdateBrokerStatusCommand',
      brokerId,
      brokerEpoch,
      status,
      reason,
      ...kept,
    } as const
    await this.#parts.proposer.propose(command, ownWrite(by))
  }

  #journalLength(broker: Broker): { readonly journalFrames?: number } {
    const { journalFrames } = this.sessions.resourcesOf(broker)
    const isKept = supports(this.#parts.metadata.image.cluster, JOURNAL_LENGTHS_ARE_KEPT)
    return journalFrames === undefined || !isKept ? {} : { journalFrames }
  }

  #unfenced(): Broker[] {
    return this.#parts.metadata.image.brokers().filter(({ status }) => status !== 'OFFLINE')
  }

  #current(broker: Broker): Broker {
    return this.#parts.metadata.image.broker(broker.brokerId) ?? broker
  }

  #now(): number {
    return this.#parts.clock.monotonic()
  }
}

function reportOf({ resources, health }: Heartbeat): BrokerReport {
  return {
    ...(resources === undefined ? {} : { resources }),
    ...(health === undefined ? {} : { health }),
  }
}
