import type { IsrChange } from '../metadata/commands/update-isr.ts'
import type { ProducerIdBlock } from '../protocol/rest/producer-id-schemas.ts'
import type { Changed, ChangeRequest } from './client-changes.ts'
import { ClientChanges } from './client-changes.ts'
import type { ControllerSession } from './controller-session.ts'
import type { MetadataClient } from './metadata-client.ts'

const TIMEOUT_MS = 5_000

/** The controller, and the registration of this process there. */
export type PlaceAtController = {
  readonly url: string
  readonly broker: { readonly brokerId: number; readonly brokerEpoch: number }
}

type Parts = {
  readonly client: MetadataClient
  readonly session: ControllerSession
  /** Null: this process is registered with no controller. */
  readonly place: () => PlaceAtController | null
}

/** Requests of this node's broker to the controller. */
export class ControllerRequests {
  readonly #parts: Parts
  readonly #changes: ClientChanges

  constructor(parts: Parts) {
    this.#parts = parts
    this.#changes = new ClientChanges(parts.client, () => this.url)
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
    const path = '/api/v1/metadata/partitions/alter'
    const request = { name: 'alterPartitions', path, body, timeoutMs: TIMEOUT_MS }
    await this.#parts.session.post(place.url, request).catch(() => {})
  }

  /** Null: the controller gives none now. */
  async allocateProducerIds(): Promise<ProducerIdBlock | null> {
    const place = this.#parts.place()
    if (place === null) return null
    const { status, body } = await this.#post(place, 'producer-ids', place.broker)
    return status === 200 ? (body as ProducerIdBlock) : null
  }

  /** Passes on a change that a client of this node wants. Never rejects. */
  change(request: ChangeRequest, timeoutMs = TIMEOUT_MS): Promise<Changed> {
    return this.#changes.make(request, timeoutMs)
  }

  #post({ url }: PlaceAtController, path: string, body: object) {
    return this.#parts.client.send({
      method: 'POST',
      url: `${url}/api/v1/metadata/${path}`,
      body: JSON.stringify(body),
      timeoutMs: TIMEOUT_MS,
    })
  }
}
