import { DmqError } from 'dmq-wire/base/errors'
import { readOnlyReason, SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { FormatCalls } from '../../shared/schemas/formats.ts'
import type { SchemaId } from '../../shared/schemas/wire.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { notPermitted, type State } from './changes.ts'
import { type Copy, Follower, type FollowerParts } from './follower.ts'
import { LeaderLog, outcomeUnknown } from './leader-log.ts'
import { completed, type Registration, register, registered } from './register.ts'
import { isUnavailable, leaderOf, unavailable } from './requests.ts'
import type { Subjects } from './subjects.ts'
import { type ArgumentOf, type ChangeName, type ResultOf, Writer } from './writer.ts'

/** A request waits this long for a leader. */
const LEADER_TIMEOUT_MS = 10_000
const NEW_TOPIC_MS = 100
/** To make these twice does no harm. */
const IDEMPOTENT: readonly ChangeName[] = ['register', 'setConfig', 'setMode', 'clear']

export type RegistryParts = FollowerParts & {
  /** May fail without a word. The caller asks again. */
  readonly createTopic: () => Promise<void>
}

/** The schema registry, as one storage node serves it. Reads come from its own copy, and changes go to the leader of the topic. */
export class Registry {
  readonly formats: FormatCalls
  readonly #parts: RegistryParts
  readonly #follower: Follower

  constructor(parts: RegistryParts) {
    const { broker, formats } = parts
    this.formats = formats
    this.#parts = parts
    this.#follower = new Follower(parts)
    new Writer(broker, new LeaderLog(broker), this.#follower, copy => this.#stateOf(copy))
  }

  metadataChanged(): void {
    this.#follower.metadataChanged()
  }

  stop(): void {
    this.#follower.stop()
  }

  /** This node's copy, which may lack the newest changes. */
  get known(): Subjects {
    return this.#follower.copy.subjects
  }

  #stateOf({ subjects, matcher }: Copy): State {
    return { subjects, matcher, formats: this.formats, bytesMax: this.#parts.bytesMax }
  }

  /** Why nothing can be changed; null: it can. */
  get readOnlyReason(): string | null {
    const { image } = this.#parts.broker.clusterView
    const topic = image.topic(SCHEMAS_TOPIC)
    return topic === undefined ? null : readOnlyReason(topic)
  }

  /** Returns the state with every change that any node has answered. Throws REGISTRY_UNAVAILABLE after `timeoutMs`. */
  async current(timeoutMs = LEADER_TIMEOUT_MS): Promise<State> {
    return this.#stateOf(await this.#retry(() => this.#follower.catchUp(), timeoutMs))
  }

  /** Returns the versions that have this schema. An id never changes its schema, so the leader is asked only for one that is unknown. */
  async withId(id: SchemaId): Promise<ReadonlySet<SchemaVersion>> {
    const known = this.known.withId(id)
    return known.size > 0 && this.#follower.copy.isLoaded ? known : (await this.current()).subjects.withId(id)
  }

  /** Most calls come from serializers whose schema is there already. They need no write, so a read-only registry answers them too. */
  async register(given: Registration): Promise<SchemaVersion> {
    const state = await this.current()
    const registration = completed(state.subjects, given)
    const found = await registered(state, registration)
    if ('id' in found) return found
    // A registration that is refused must not create the topic.
    if (this.#follower.copy.topicId === null) await register(state, registration)
    return this.change('register', registration)
  }

  /** Resolves when the change is committed. Throws COMMIT_TIMEOUT if its outcome is unknown. */
  async change<Name extends ChangeName>(name: Name, argument: ArgumentOf<Name>): Promise<ResultOf<Name>> {
    const { broker, createTopic } = this.#parts
    let isInDoubt = false
    const attempt = async (): Promise<ResultOf<Name>> => {
      if (this.readOnlyReason !== null) throw notPermitted(this.readOnlyReason)
      if (broker.clusterView.image.topic(SCHEMAS_TOPIC) === undefined) {
        await createTopic()
        await broker.waitForMetadata(image => image.topic(SCHEMAS_TOPIC) !== undefined, NEW_TOPIC_MS)
      }
      const leader = leaderOf(broker)
      if (leader === null) throw unavailable(`${SCHEMAS_TOPIC} has no leader`)
      const response = await broker.peerClient
        .ask(leader, messages.changeSchemas, { name, argument })
        .catch(error =>
          error instanceof DmqError && error.code === 'COMMIT_TIMEOUT' ? null : Promise.reject(error),
        )
      if (response !== null) return response.result as ResultOf<Name>
      isInDoubt = true
      throw IDEMPOTENT.includes(name) ? unavailable('its leader does not answer') : outcomeUnknown()
    }
    return this.#retry(attempt, LEADER_TIMEOUT_MS).catch(error =>
      Promise.reject(isInDoubt && isUnavailable(error) ? outcomeUnknown() : error),
    )
  }

  /** Throws the last REGISTRY_UNAVAILABLE when the time is over. */
  async #retry<T>(attempt: () => Promise<T>, timeoutMs: number): Promise<T> {
    let failure: unknown
    const outcome = await this.#parts.broker.peerClient.retry(async () => {
      try {
        return { value: await attempt() }
      } catch (error) {
        if (!isUnavailable(error)) throw error
        failure = error
        return UNKNOWN
      }
    }, timeoutMs)
    if (outcome === UNKNOWN) throw failure
    return outcome.value
  }
}
