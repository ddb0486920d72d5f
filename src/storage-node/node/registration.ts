import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import type { Transport } from 'dmq-wire/rest/client/call'
import { callNode } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed, reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { Listener } from '../../shared/metadata/broker.ts'
import { type DamagedReplica, STARTING } from '../../shared/metadata/commands/register-broker.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { REPLACES_EPOCH } from '../../shared/protocol/rest/schemas.ts'
import type { BrokerEvents } from './events.ts'
import type { StorageNodeParts } from './storage-node-parts.ts'

export type RegistrationOptions = {
  readonly brokerId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** The first broker of this machine. Left out: this one. */
  readonly hostId?: number | undefined
  /** Random id, new with every process start. */
  readonly incarnationId: string
  /** Id of the last process, if the disk says that its registration got no answer. It is used in place of `incarnationId`. */
  readonly unansweredId?: string | undefined
  /** Epoch of this broker's last process, if everything that it acknowledged is here; null: nobody knows. */
  readonly previousBrokerEpoch: number | null
  /** Exceptions to `previousBrokerEpoch`: partitions that lack acknowledged records. */
  readonly damaged?: readonly DamagedReplica[]
  /** Addresses at which clients reach the broker, besides REST. */
  readonly listeners?: () => readonly Listener[]
  /** Present resources of this node, for placement: sent with the registration and with every heartbeat. */
  readonly resources?: () => Readonly<Record<string, number>>
}

/** Parts of a registration that can change while the process lives. */
export type Amendable = { readonly clusterId: string | null; readonly pairedMetadataServiceId: number | null }

const TIMEOUT_MS = 3_000

/** The registration of this process: made once, amended where something changed, made again where it is lost. */
export class Registration {
  readonly #options: RegistrationOptions
  readonly #http: Transport
  readonly #events: BrokerEvents
  readonly #last: StorageNodeParts['lastRegistration']
  #incarnationId: string
  #brokerEpoch: number | null = null
  /** Set while this process has the id of an earlier one, and has not had an answer either. */
  #isResuming: boolean
  /** Epoch up to which everything that was acknowledged is here; null: no such epoch is known. */
  #previousEpoch: number | null
  /** Damaged partitions that no controller has heard of yet. */
  #damaged: readonly DamagedReplica[]
  /** The epoch that the broker has at the controller, as far as this process knows; 0: none. */
  #replacesEpoch: number
  #pairedId: number | null = null
  #lastRefusal = ''

  constructor(
    options: RegistrationOptions,
    {
      metadataNodes,
      events,
      lastRegistration,
    }: Pick<StorageNodeParts, 'metadataNodes' | 'events' | 'lastRegistration'>,
  ) {
    this.#options = options
    this.#http = metadataNodes.http
    this.#events = events
    this.#last = lastRegistration
    this.#incarnationId = options.unansweredId ?? options.incarnationId
    this.#isResuming = options.unansweredId !== undefined
    this.#previousEpoch = options.previousBrokerEpoch
    this.#replacesEpoch = options.previousBrokerEpoch ?? 0
    this.#damaged = options.damaged ?? []
  }

  /** Null while it is not registered. */
  get brokerEpoch(): number | null {
    return this.#brokerEpoch
  }

  get incarnationId(): string {
    return this.#incarnationId
  }

  isDue({ pairedMetadataServiceId }: Amendable): boolean {
    return this.#brokerEpoch === null || this.#pairedId !== pairedMetadataServiceId
  }

  forget(): void {
    this.#brokerEpoch = null
  }

  /** Throws when no answer comes, or no controller answers. A refusal is reported, once. */
  async register(url: string, amendable: Amendable): Promise<void> {
    if (this.#brokerEpoch === null) this.#last?.registers(this.#incarnationId)
    let answer = await this.#send(url, amendable)
    // The controller has named the present epoch. A process that names it in turn is alive: its request is no late one.
    const present = presentEpochIn(answer)
    if (present !== null) {
      this.#replacesEpoch = present
      answer = await this.#send(url, amendable)
    }

    if (!(answer instanceof RequestFailed)) {
      const hasServedUnknown = answer.brokerEpoch !== this.#previousEpoch && answer.statusReason !== STARTING
      return this.#isResuming && hasServedUnknown ? this.#wentBack() : this.#accepted(answer, amendable)
    }

    const { code, message } = answer
    if (answer.answer === null || answer.mayRetry) throw new Error(reasonOf(answer))
    if (this.#lastRefusal !== code) this.#events.registrationRefused({ code, message })
    this.#lastRefusal = code
  }

  #send(url: string, amendable: Amendable): Promise<BrokerView | RequestFailed> {
    const headers = { [REPLACES_EPOCH]: String(this.#replacesEpoch) }
    const node = { http: this.#http, url, headers, timeoutMs: TIMEOUT_MS }
    return callNode(node, routes.registerBroker, { body: this.#body(amendable) }).catch(asFailure)
  }

  #accepted(
    { brokerId, brokerEpoch, diskMissingSince, replicas }: BrokerView,
    { pairedMetadataServiceId }: Amendable,
  ): void {
    if (brokerEpoch !== this.#brokerEpoch) {
      this.#last?.registered(brokerEpoch)
      this.#previousEpoch = brokerEpoch
      this.#damaged = []
      this.#replacesEpoch = brokerEpoch
      this.#events.registered({ brokerId, brokerEpoch })
      if (diskMissingSince !== undefined) this.#events.diskMissing({ brokerId, replicas })
    }

    this.#brokerEpoch = brokerEpoch
    this.#isResuming = false
    this.#pairedId = pairedMetadataServiceId
    this.#lastRefusal = ''
  }

  /**
   * Stops claiming that this disk has all acknowledged records. The disk is an old copy: the earlier process served after it was made. The next
   * registration has a new incarnation id, so that the broker leaves its ISRs.
   */
  #wentBack(): void {
    this.#last?.lost(null)
    this.#incarnationId = this.#options.incarnationId
    this.#isResuming = false
    this.#previousEpoch = null
    this.#damaged = []
    this.#events.diskWentBack({ brokerId: this.#options.brokerId })
  }

  #body({ clusterId, pairedMetadataServiceId }: Amendable) {
    const { brokerId, host, port, rack, hostId = brokerId, resources, listeners } = this.#options
    const previousBrokerEpoch = this.#previousEpoch
    return {
      brokerId,
      host,
      port,
      rack,
      // The first broker of a machine names that machine by its own id.
      ...(hostId === brokerId ? {} : { hostId }),
      incarnationId: this.#incarnationId,
      ...(listeners === undefined ? {} : { listeners: listeners() }),
      ...(resources === undefined ? {} : { resources: resources() }),
      ...(previousBrokerEpoch === null ? {} : { previousBrokerEpoch }),
      ...(this.#damaged.length === 0 ? {} : { damaged: this.#damaged }),
      ...(pairedMetadataServiceId === null ? {} : { pairedMetadataServiceId }),
      ...(clusterId === null ? {} : { clusterId }),
    }
  }
}

/** Returns the epoch that the controller names when it refuses a registration as a late one; null: it is another answer. */
function presentEpochIn(answer: BrokerView | RequestFailed): number | null {
  const epoch =
    answer instanceof RequestFailed && answer.code === 'STALE_BROKER_EPOCH' && answer.details?.brokerEpoch
  return typeof epoch === 'number' ? epoch : null
}
