import type { Transport } from 'dmq-wire/rest/client/call'
import { callNode } from 'dmq-wire/rest/client/call'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf } from 'dmq-wire/rest/route'
import type { Clock } from '../../shared/io/clock.ts'
import type { TierCommit } from '../../shared/metadata/commands/commit-tier.ts'
import type { IsrChange } from '../../shared/metadata/commands/update-isr.ts'
import type { ProducerIdBlock } from '../../shared/protocol/rest/producer-id-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Changed, ChangeRequest, PassedOnRoute } from './client-changes.ts'
import { ClientChanges } from './client-changes.ts'
import type { ControllerSession } from './controller-session.ts'
import { QueueCreations } from './queue-creations.ts'

const TIMEOUT_MS = 5_000

/** The controller, and the registration of this process there. */
export type PlaceAtController = {
  readonly url: string
  readonly broker: { readonly brokerId: number; readonly brokerEpoch: number }
}

type Parts = {
  readonly http: Transport
  readonly clock: Clock
  readonly session: ControllerSession
  /** Null: this process is registered with no controller. */
  readonly place: () => PlaceAtController | null
}

/** Requests of this node's broker to the controller. */
export class ControllerRequests {
  readonly queues: QueueCreations
  readonly #parts: Parts
  readonly #changes: ClientChanges
  /** Apart from those of clients, which may use up the limit of changes under way. */
  readonly #ownChanges: ClientChanges

  constructor(parts: Parts) {
    this.#parts = parts
    this.queues = new QueueCreations(parts.clock, (request, timeoutMs) => this.change(request, timeoutMs))
    this.#changes = new ClientChanges(parts.http, () => this.url)
    this.#ownChanges = new ClientChanges(parts.http, () => this.url)
  }

  /** Null: no controller is known. */
  get url(): string | null {
    return this.#parts.place()?.url ?? null
  }

  /** Proposes ISRs of partitions that this node leads. Never rejects: the metadata shows the result. */
  async alterPartitions(changes: readonly IsrChange[]): Promise<void> {
    const place = this.#parts.place()
    if (place === null) return
    const body = { ...place.broker, changes }
    await this.#parts.session
      .send(place.url, requestOf(routes.alterPartitions, { body }), TIMEOUT_MS)
      .catch(() => {})
  }

  /** Null: the controller gives none now. */
  async allocateProducerIds(): Promise<ProducerIdBlock | null> {
    const place = this.#parts.place()
    if (place === null) return null
    const node = { http: this.#parts.http, url: place.url, timeoutMs: TIMEOUT_MS }
    return callNode(node, routes.allocateProducerIds, { body: place.broker }).catch(() => null)
  }

  /** Returns the database that the queue has then, which is another if that came first. Null: no controller has answered. */
  async recordDatabase(name: string, db: number): Promise<{ readonly db?: number } | null> {
    const { url } = this
    if (url === null) return null
    const node = { http: this.#parts.http, url, timeoutMs: TIMEOUT_MS }
    return callNode(node, routes.recordDatabase, { body: { name, db } }).catch(() => null)
  }

  /** Resolves with whether it is committed. */
  async recordOutput(name: string, topic: string): Promise<boolean> {
    const { url } = this
    if (url === null) return false
    const node = { http: this.#parts.http, url, timeoutMs: TIMEOUT_MS }
    return callNode(node, routes.recordOutput, { body: { name, topic } }).then(
      () => true,
      () => false,
    )
  }

  commitTier(commit: TierCommit): Promise<void> {
    return this.#tell((node, broker) => callNode(node, routes.commitTier, { body: { ...broker, ...commit } }))
  }

  noteTierSwept(topicId: string): Promise<void> {
    return this.#tell((node, broker) =>
      callNode(node, routes.noteTierSwept, { body: { ...broker, topicId } }),
    )
  }

  tieBucket(location: string): Promise<void> {
    return this.#tell((node, broker) => callNode(node, routes.tieBucket, { body: { ...broker, location } }))
  }

  /** Never rejects: the metadata shows the result. */
  async #tell(
    call: (
      node: Parameters<typeof callNode>[0],
      broker: { readonly brokerId: number; readonly brokerEpoch: number },
    ) => Promise<unknown>,
  ): Promise<void> {
    const place = this.#parts.place()
    if (place === null) return
    await call({ http: this.#parts.http, url: place.url, timeoutMs: TIMEOUT_MS }, place.broker).catch(
      () => {},
    )
  }

  /** Asks for a change that this node wants, or a client of it. Never rejects. */
  change<R extends PassedOnRoute>(
    request: ChangeRequest<R>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Changed<AnswerOf<R>>> {
    return (request.caller === undefined ? this.#ownChanges : this.#changes).make(request, timeoutMs)
  }
}
