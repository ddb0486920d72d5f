// What the asked node checks of the events that a job publishes, since it knows their worker. The leader later writes them in its own name.

import { commandLine } from 'dmq-wire/base/command-line'
import { limitFault, type Usage } from 'dmq-wire/base/durable-limits'
import { DmqError } from 'dmq-wire/base/errors'
import type { CheckedEvent, PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { isOutputOf } from '../../../shared/metadata/queue-outputs.ts'
import { queueLogNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { isRegistryTopic } from '../../../shared/metadata/schemas-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF, configNumber } from '../../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import { batchWith, contentBytes } from '../../../shared/protocol/kafka/records.ts'
import { seesSubject } from '../../../shared/protocol/rest/subject-rights.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { type Part, withSchemaId } from '../../../shared/schemas/wire.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { placingKeyIn } from '../../broker/placing-key.ts'
import { RECORD_OVERHEAD } from '../../jobs/log/batch-rules.ts'
import { recordOfEvent } from '../../jobs/store/durable/event-rows.ts'
import { validatesSchemas, withKnownSchemas } from '../../kafka-api/records/schema-validation.ts'
import type { Subjects } from '../../registry/subjects.ts'
import type { StorageContext } from '../context.ts'
import { catchUp } from './queue-log.ts'

/** The worker asks again. */
const REGISTRY_MS = 1_000
/** These say nothing of an event. */
const PASSING: readonly string[] = ['REGISTRY_UNAVAILABLE', 'OVERLOADED', 'COORDINATOR_NOT_AVAILABLE']

export type EventVerdict = { readonly events: CheckedEvent[] } | { readonly reason: string } | Unknown

type Target = { readonly topic: Topic; readonly bytesMax: number; readonly needsKey: boolean }

/** Checks and encodes the events of one request. */
export class EventChecks {
  readonly #context: StorageContext
  readonly #caller: Caller
  readonly #queue: string
  readonly #targets = new Map<string, Target>()
  #caughtUp: Promise<boolean> | undefined
  #subjects: Promise<Subjects> | undefined

  constructor(context: StorageContext, caller: Caller, queue: string) {
    this.#queue = queue
    this.#context = context
    this.#caller = caller
  }

  /** For the events of one job. `UNKNOWN`: that cannot be told now. */
  async judge(given: readonly PublishedEvent[]): Promise<EventVerdict> {
    const events: CheckedEvent[] = []
    let bytes = 0
    for (const one of given)
      try {
        const target = this.#targets.get(one.topic) ?? (await this.#targetNamed(one.topic))
        const event = await this.#encoded(one)
        bytes += await this.#check(target, event, { count: events.length, bytes })
        events.push(event)
      } catch (error) {
        if (!(error instanceof DmqError)) throw error
        if (PASSING.includes(error.code)) return UNKNOWN
        return { reason: `its event for ${one.topic} cannot be published: ${error.message}` }
      }
    return { events }
  }

  async #targetNamed(name: string): Promise<Target> {
    // The topic or the permission may have been created a moment ago.
    if (this.#faultOf(name) !== null) {
      this.#caughtUp ??= catchUp(this.#context)
      if (!(await this.#caughtUp)) throw new DmqError('COORDINATOR_NOT_AVAILABLE', 'no controller answers')
    }
    const fault = this.#faultOf(name)
    if (fault !== null) throw fault
    const { image, brokerId, controller } = this.#context.node
    const topic = image.topic(name)!
    const log = image.topic(queueLogNameOf(this.#queue))
    if (!isOutputOf(log?.config ?? {}, name) && !(await controller.recordOutput(this.#queue, name)))
      throw new DmqError('COORDINATOR_NOT_AVAILABLE', 'no controller answers')
    const config = image.configOf(topic, brokerId)
    const bytesMax = configNumber(config, 'max.message.bytes') - BATCH_HEADER_BYTES - RECORD_OVERHEAD
    const target = { topic, bytesMax, needsKey: config['cleanup.policy']?.includes('compact') === true }
    this.#targets.set(name, target)
    return target
  }

  #faultOf(name: string): DmqError | null {
    const { node, security } = this.#context
    const need = onTopic('WRITE', name)
    if (!security.accessOf(this.#caller).may(need)) return refusal(this.#caller, need)
    const topic = node.image.topic(name)
    if (topic === undefined)
      return new DmqError(
        'UNKNOWN_TOPIC',
        `there is no such topic. Create it with: ${commandLine('topic create', [name])}`,
      )
    if (INTERNAL_TOPICS.has(name) || isRegistryTopic(topic) || scheduleTargetOf(topic) !== null)
      return new DmqError(
        'INVALID_TOPIC',
        'it is an internal topic, or the log of a queue; expected a topic of events',
      )
    if (!topic.config[COPY_OF]) return null
    return new DmqError(
      'INVALID_TOPIC',
      `it is being copied. Run first: ${commandLine('topic promote', [name])}`,
    )
  }

  async #encoded({
    topic,
    key = null,
    value,
    headers = [],
    schema,
    keySchema,
    message,
  }: PublishedEvent): Promise<CheckedEvent> {
    const isHidden = key === null && schema !== undefined
    const placedBy = isHidden
      ? placingKeyIn(this.#context.node.image, topic)({ key, value: bytesOf(value) })
      : null
    return {
      topic,
      ...(placedBy && { placedBy: contentOf(placedBy) }),
      key: keySchema === undefined ? key : await this.#encode(topic, 'key', key, keySchema),
      value: schema === undefined ? value : await this.#encode(topic, 'value', value, schema, message),
      headers,
    }
  }

  async #encode(
    topic: string,
    part: Part,
    json: Content,
    choice: 'latest' | number,
    message?: string,
  ): Promise<Content> {
    if (json === null) return null
    if (typeof json !== 'string')
      throw new DmqError('INVALID_REQUEST', `the ${part} is bytes; expected JSON, since it has a schema`)
    const { registry, security } = this.#context
    this.#subjects ??= registry.current(REGISTRY_MS).then(({ subjects }) => subjects)
    const subjects = await this.#subjects
    const access = security.accessOf(this.#caller)
    const version =
      choice === 'latest'
        ? subjects.version(`${topic}-${part}`, choice)
        : subjects
            .withId(choice)
            .values()
            .find(({ subject }) => seesSubject(access, subject))
    if (version === undefined)
      throw new DmqError(
        'INVALID_REQUEST',
        `the registry has no schema with the id ${choice} that its worker may read`,
      )
    const [outcome] = await registry.formats.call('encode', subjects.sourceOf(version), [json], message)
    if ('fault' in outcome!)
      throw new DmqError('INVALID_REQUEST', `the ${part} does not fit schema ${version.id}: ${outcome.fault}`)
    return contentOf(withSchemaId(version.id, outcome!.value))
  }

  /** Throws unless the topic would take the event. Resolves with its size. */
  async #check({ topic, bytesMax, needsKey }: Target, event: CheckedEvent, used: Usage): Promise<number> {
    const record = recordOfEvent(event)
    const bytes = contentBytes(record)
    const fault = limitFault('events', used, bytes)
    if (fault !== null) throw new DmqError('INVALID_REQUEST', fault)
    if (bytes > bytesMax)
      throw new DmqError(
        'INVALID_REQUEST',
        `it has ${bytes} bytes, and max.message.bytes of the topic leaves room for ${bytesMax}`,
      )
    if (needsKey && record.key === null)
      throw new DmqError('INVALID_REQUEST', 'it has no key, and the topic is compacted')
    if (!validatesSchemas(topic.config)) return bytes
    const { registry, clock } = this.#context
    const result = await withKnownSchemas(
      { records: batchWith([record], { timestamp: 0 }) },
      topic,
      registry,
      clock,
    )
    if (!('errorCode' in result)) return bytes
    const isPassing = result.errorCode === KAFKA_ERRORS.NOT_ENOUGH_REPLICAS
    throw new DmqError(isPassing ? 'REGISTRY_UNAVAILABLE' : 'INVALID_REQUEST', result.message)
  }
}
