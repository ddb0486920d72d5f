import { RequestFailed, reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import { type Clock, timeoutOf } from '../../shared/io/clock.ts'
import { type BrokerStatus, isActiveStatus } from '../../shared/metadata/broker.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { HeartbeatAnswer } from '../../shared/protocol/rest/schemas.ts'
import type { StorageHealth } from '../../shared/protocol/rest/storage-health.ts'
import { clockAheadAfter } from './clock-ahead.ts'
import type { ControllerSession } from './controller-session.ts'
import type { MetadataCopy } from './copy/metadata-copy.ts'
import type { BrokerEvents } from './events.ts'
import type { BrokerMeasures } from './measures.ts'

const TIMEOUT_MS = 3_000

/** Answer of the controller to a heartbeat. `forgotten`: it knows no such registration. */
export type HeartbeatOutcome = { readonly kind: 'forgotten' } | Heard

export type Heard = {
  readonly kind: 'heard'
  readonly currentVersion: number
  readonly instructions: readonly string[]
  /** Undefined: this node has registered without an incarnation id. */
  readonly metadataNodes: HeartbeatAnswer['metadataNodes']
  /** Metadata of this node, as the heartbeat reported it. */
  readonly said: { readonly version: number; readonly stateHash: string }
}

/** Sends the heartbeats of this process, and keeps the status that the controller answers with. */
export class Heartbeats {
  readonly #brokerId: number
  readonly #copy: MetadataCopy
  readonly #session: ControllerSession
  readonly #clock: Clock
  readonly #events: BrokerEvents
  readonly #measures: BrokerMeasures
  #status: BrokerStatus | 'STARTING' = 'STARTING'
  /** Milliseconds by which the clock of this node is ahead of the controller's; 0: it is not, or no controller has answered yet. */
  clockAheadMs = 0

  constructor(
    brokerId: number,
    parts: {
      copy: MetadataCopy
      session: ControllerSession
      clock: Clock
      events: BrokerEvents
      measures: BrokerMeasures
    },
  ) {
    this.#brokerId = brokerId
    this.#copy = parts.copy
    this.#session = parts.session
    this.#clock = parts.clock
    this.#events = parts.events
    this.#measures = parts.measures
  }

  /** Status of this broker, as the controller said last. */
  get status(): BrokerStatus | 'STARTING' {
    return this.#status
  }

  /** The broker takes part: it may lead, and be in ISRs. */
  get isActive(): boolean {
    return this.#status !== 'STARTING' && isActiveStatus(this.#status)
  }

  /** Throws when no answer comes, or not from a controller. */
  async beat(
    url: string,
    body: {
      brokerEpoch: number
      wantShutdown?: true
      pairedMetadataServiceId: number | null
      resources?: Readonly<Record<string, number>>
      health?: { readonly records: StorageHealth }
    },
  ): Promise<HeartbeatOutcome> {
    const { image, head } = this.#copy
    const { version, stateHash } = image
    const sentAt = this.#clock.monotonic()
    const request = requestOf(routes.heartbeat, {
      params: { brokerId: this.#brokerId },
      body: {
        brokerId: this.#brokerId,
        timestamp: this.#clock.epoch(),
        metadataVersion: version,
        ...(head === null ? {} : { recoveryEpoch: head.recoveryEpoch }),
        stateHash,
        ...body,
      },
    })
    const answer = await this.#timed(url, request, sentAt)
    if (answer === null) return { kind: 'forgotten' }

    const { brokerStatus, currentVersion, instructions, timestamp, metadataNodes } = answer
    this.clockAheadMs = clockAheadAfter(this.clockAheadMs, {
      differenceMs: this.#clock.epoch() - timestamp,
      roundTripMs: this.#clock.monotonic() - sentAt,
    })
    this.#became(brokerStatus as BrokerStatus)
    return { kind: 'heard', currentVersion, instructions, metadataNodes, said: { version, stateHash } }
  }

  /** Null: the controller knows no such registration. */
  async #timed(
    url: string,
    request: RestRequest<typeof routes.heartbeat>,
    sentAt: number,
  ): Promise<HeartbeatAnswer | null> {
    try {
      const { status, body } = await this.#session.send(url, request, timeoutOf(this.#clock, TIMEOUT_MS))
      this.#measures.heartbeatAnswered(status, this.#clock.monotonic() - sentAt)
      return body
    } catch (error) {
      const status = error instanceof RequestFailed ? error.answer?.status : undefined
      if (status === undefined) this.#measures.heartbeats.failed += 1
      else this.#measures.heartbeatAnswered(status, this.#clock.monotonic() - sentAt)
      if (status === 404 || status === 409) return null
      throw new Error(reasonOf(error))
    }
  }

  #became(status: BrokerStatus): void {
    const news = status !== this.#status && (status === 'ONLINE' || this.#status === 'ONLINE')
    if (news) this.#events.status({ brokerId: this.#brokerId, status })
    this.#status = status
  }
}
