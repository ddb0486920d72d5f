import { DmqError } from '../../shared/base/errors.ts'
import { sleep } from '../../shared/io/clock.ts'
import { SCHEMAS_ARE_REGISTERED } from '../../shared/metadata/features.ts'
import { readOnlyReason, SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import type { SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { FormatCalls } from '../../shared/schemas/formats.ts'
import type { SchemaId } from '../../shared/schemas/wire.ts'
import { notPermitted, type State } from './changes.ts'
import { type Copy, Follower, type FollowerParts } from './follower.ts'
import { LeaderLog, outcomeUnknown } from './leader-log.ts'
import { type Registration, register, registered } from './register.ts'
import { ask, isUnavailable, leaderOf, unavailable } from './requests.ts'
import type { Subjects } from './subjects.ts'
import { type ArgumentOf, CHANGE, type ChangeName, type ResultOf, Writer } from './writer.ts'

/** A request waits this long for a leader. */
const PATIENCE_MS = 10_000
const RETRY_MS = 100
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
    const { image } = this.#parts.broker.place
    const [topic, level] = [image.topic(SCHEMAS_TOPIC), image.cluster.features['metadata.version']!]
    if (topic !== undefined) return readOnlyReason(topic)
    // A cluster that has just been founded is on its way to the newest level.
    if (level >= SCHEMAS_ARE_REGISTERED || level === 1) return null
    return `the schema registry needs metadata.version ${SCHEMAS_ARE_REGISTERED}, and ${level} is in force: run dmq features upgrade`
  }

  /** Returns the state with every change that any node has answered. Throws REGISTRY_UNAVAILABLE after `patienceMs`. */
  async current(patienceMs = PATIENCE_MS): Promise<State> {
    return this.#stateOf(await this.#patiently(() => this.#follower.catchUp(), patienceMs))
  }

  /** Returns the versions that have this schema. An id never changes its schema, so the leader is asked only for one that is unknown. */
  async withId(id: SchemaId): Promise<ReadonlySet<SchemaVersion>> {
    const known = this.known.withId(id)
    return known.size > 0 && this.#follower.copy.isLoaded ? known : (await this.current()).subjects.withId(id)
  }

  /** Most calls come from serializers whose schema is there already. They need no write, so a read-only registry answers them too. */
  async register(registration: Registration): Promise<SchemaVersion> {
    const state = await this.current()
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
      if (broker.place.image.topic(SCHEMAS_TOPIC) === undefined) {
        await createTopic()
        await broker.waitForMetadata(image => image.topic(SCHEMAS_TOPIC) !== undefined, RETRY_MS)
      }
      const leader = leaderOf(broker)
      if (leader === null) throw unavailable(`${SCHEMAS_TOPIC} has no leader`)
      const result = await ask(broker, leader, CHANGE, { name, argument }).catch(error =>
        error instanceof DmqError && error.code === 'COMMIT_TIMEOUT' ? undefined : Promise.reject(error),
      )
      if (result !== undefined) return result as ResultOf<Name>
      isInDoubt = true
      throw IDEMPOTENT.includes(name) ? unavailable('its leader does not answer') : outcomeUnknown()
    }
    return this.#patiently(attempt, PATIENCE_MS).catch(error =>
      Promise.reject(isInDoubt && isUnavailable(error) ? outcomeUnknown() : error),
    )
  }

  async #patiently<T>(attempt: () => Promise<T>, patienceMs: number): Promise<T> {
    const { clock } = this.#parts.broker
    for (const end = clock.monotonic() + patienceMs; ; await sleep(clock, RETRY_MS)) {
      try {
        return await attempt()
      } catch (error) {
        if (!isUnavailable(error) || clock.monotonic() >= end) throw error
      }
    }
  }
}
