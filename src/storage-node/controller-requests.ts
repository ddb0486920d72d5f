import { type ErrorCode, messageOf } from '../base/errors.ts'
import { neverSent } from '../io/http-client.ts'
import type { IsrChange } from '../metadata/commands/update-isr.ts'
import type { ProducerIdBlock } from '../protocol/rest/producer-id-schemas.ts'
import type { ControllerSession } from './controller-session.ts'
import { failureOf, type MetadataClient } from './metadata-client.ts'

const TIMEOUT_MS = 5_000
/** Limit for the changes under way. One request of a client can ask for many more, and each would wait in memory for its timeout. */
const CHANGES_MAX = 5_000

/** The controller, and the registration of this process there. */
export type PlaceAtController = {
  readonly url: string
  readonly broker: { readonly brokerId: number; readonly brokerEpoch: number }
}

/** Request as the metadata nodes' REST API takes it. */
export type ChangeRequest = {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  readonly path: string
  readonly body?: object
}

/** `failure` null: the change is done, and every node with this version of the metadata knows it. `body`: the body of the answer. */
export type Changed = {
  readonly failure: ReturnType<typeof failureOf> | null
  readonly version: number
  readonly body?: unknown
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
  #changes = 0

  constructor(parts: Parts) {
    this.#parts = parts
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
  async change({ method, path, body }: ChangeRequest): Promise<Changed> {
    const place = this.#parts.place()
    const failed = (code: ErrorCode, message: string): Changed => ({ failure: { code, message }, version: 0 })
    if (place === null) return failed('NO_CONTROLLER', 'no controller is known')
    if (this.#changes >= CHANGES_MAX)
      return failed('OVERLOADED', `${CHANGES_MAX} changes wait for the controller; ask again`)

    this.#changes += 1
    try {
      const answer = await this.#parts.client.send({
        method,
        url: `${place.url}/api/v1/metadata${path}`,
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        timeoutMs: TIMEOUT_MS,
      })
      const version = Number(answer.headers['x-metadata-version'] ?? 0)
      return { failure: answer.status < 400 ? null : failureOf(answer), version, body: answer.body }
    } catch (error) {
      // The request can go to the next controller.
      if (neverSent(error)) return failed('NO_CONTROLLER', messageOf(error))
      // The change may have been done, and the answer lost.
      return failed('COMMIT_TIMEOUT', messageOf(error))
    } finally {
      this.#changes -= 1
    }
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
