import { FatalError } from 'dmq-wire/base/errors'
import { DEFAULT_DEAD_LETTER_PREFIX } from 'dmq-wire/base/queue-log-name'
import { queueLogNameOf, scheduleTargetOf } from '../../shared/metadata/schedule-topic.ts'
import { QUEUE_TOPIC, RETENTION_WAITS_FOR, TAKES_DEAD_LETTERS } from '../../shared/metadata/topic-config.ts'
import type { SourceTopic, TargetTopic, TopicFacts } from './ends.ts'
import type { CopyOptions } from './options.ts'

/** A queue is three topics. Whoever names the one with its events also means the logs and the dead letters of all its queues. */
export class QueueParts {
  /** The queues that {@link withoutLiveQueues} has left out. */
  readonly leftAlone = new Set<string>()
  readonly #options: CopyOptions
  readonly #factsOf: (topic: SourceTopic) => Promise<TopicFacts | string>
  /** By origin, for the topics whose names fit. */
  readonly #isPart = new Map<string, boolean>()
  /** By origin, the topic to which the log of a further queue subscribes. Empty: it is no such log. */
  readonly #subscribed = new Map<string, string>()

  constructor(options: CopyOptions, factsOf: (topic: SourceTopic) => Promise<TopicFacts | string>) {
    this.#options = options
    this.#factsOf = factsOf
  }

  /** Returns the topic to which one of this name would belong; null: none. */
  static ownerOf(name: string): string | null {
    const suffix = queueLogNameOf('')
    if (name.endsWith(suffix)) return name.slice(0, -suffix.length)
    return name.startsWith(DEFAULT_DEAD_LETTER_PREFIX) ? name.slice(DEFAULT_DEAD_LETTER_PREFIX.length) : null
  }

  /** Resolves with the queues among these whose topics have other names, each with its topic. */
  async furtherQueuesIn(found: readonly SourceTopic[]): Promise<Map<string, string>> {
    const queues = new Map<string, string>()
    for (const log of found) {
      const queue = QueueParts.ownerOf(log.name)
      if (queue === null || log.name !== queueLogNameOf(queue)) continue
      if (!this.#subscribed.has(log.origin)) {
        const facts = await this.#factsOf(log)
        if (typeof facts === 'string') continue
        this.#subscribed.set(log.origin, facts.config[QUEUE_TOPIC] ?? '')
      }
      if (this.#subscribed.get(log.origin) !== '') queues.set(queue, this.#subscribed.get(log.origin)!)
    }
    return queues
  }

  /** Returns the named topics, and those of the others that are parts of their queues. */
  async chosenOf(found: readonly SourceTopic[], isNamed: (name: string) => boolean): Promise<SourceTopic[]> {
    const chosen: SourceTopic[] = []
    const further = await this.furtherQueuesIn(found)
    for (const topic of found) {
      if (!isNamed(topic.name)) {
        const owner = QueueParts.ownerOf(topic.name)
        if (owner === null || !isNamed(further.get(owner) ?? owner) || !(await this.#isPartIn(found, topic)))
          continue
        this.#followRename(topic.name)
      }
      chosen.push(topic)
    }
    return chosen
  }

  /** Leaves out the queues that are at work in the target, if their topic is restored beside them, or in the place of a deleted one. */
  async withoutLiveQueues(
    topics: readonly SourceTopic[],
    there: ReadonlyMap<string, TargetTopic>,
  ): Promise<SourceTopic[]> {
    const { renamed, tell } = this.#options
    for (const [queue, topic] of await this.furtherQueuesIn(topics)) {
      const log = there.get(queueLogNameOf(queue))
      const lacksTopic = log?.config[QUEUE_TOPIC] === topic && there.get(topic)?.origin !== null
      if (log?.origin !== null || renamed.has(queue) || !(renamed.has(topic) || lacksTopic)) continue
      this.leftAlone.add(queue)
      tell(`the queue ${queue} exists in the target, and is left alone. To copy it too, --rename it`)
    }
    return topics.filter(({ name }) => !this.leftAlone.has(QueueParts.ownerOf(name) ?? ''))
  }

  /** A queue's schedule is found by its name. In a restore beside the live queue no part can keep its name. One that is being copied does. */
  async followRenames(
    topics: readonly SourceTopic[],
    there: ReadonlyMap<string, TargetTopic>,
  ): Promise<void> {
    const { renamed } = this.#options
    for (const [queue, topic] of await this.furtherQueuesIn(topics))
      if (
        renamed.has(queue) &&
        topic !== queueLogNameOf(queue) &&
        there.get(renamed.get(topic) ?? topic)?.origin === null
      )
        throw new FatalError(
          `--rename ${queue}=${renamed.get(queue)}: that queue would run the events of the live topic ${renamed.get(topic) ?? topic}. Rename ${topic} too`,
        )
    for (const topic of topics) {
      const { name } = topic
      const owner = QueueParts.ownerOf(name)
      if (owner === null || !this.#options.renamed.has(owner)) continue
      const follows = there.has(name) ? there.get(name)!.origin === null : name === queueLogNameOf(owner)
      if (follows && (await this.#isPartIn(topics, topic))) this.#followRename(name)
    }
  }

  #followRename(name: string): void {
    const { renamed, tell } = this.#options
    const owner = QueueParts.ownerOf(name)!
    const into = renamed.get(owner)
    if (into === undefined || renamed.has(name)) return
    renamed.set(
      name,
      name === queueLogNameOf(owner) ? queueLogNameOf(into) : `${DEFAULT_DEAD_LETTER_PREFIX}${into}`,
    )
    tell(`${name}: it belongs to the queue ${owner}, and is copied as ${renamed.get(name)}`)
  }

  async #isPartIn(topics: readonly SourceTopic[], topic: SourceTopic): Promise<boolean> {
    const ownerName = QueueParts.ownerOf(topic.name)
    if (ownerName === null) return false
    const known = this.#isPart.get(topic.origin)
    if (known !== undefined) return known
    const facts = await this.#factsOf(topic)
    if (typeof facts === 'string')
      this.#options.tell(
        `${topic.name}: it may belong to the queue ${ownerName}, and is not copied: ${facts}`,
      )
    const configs = new Map<string, Configured>()
    for (const one of topics.filter(({ name }) =>
      [topic.name, ownerName, queueLogNameOf(ownerName)].includes(name),
    )) {
      const own = one === topic ? facts : await this.#factsOf(one)
      if (typeof own !== 'string') configs.set(one.name, own)
    }
    const belongs = partsOf(ownerName, configs).includes(topic.name)
    this.#isPart.set(topic.origin, belongs)
    return belongs
  }
}

type Configured = Pick<TopicFacts, 'config'>

/** Returns the dead-letter queue and the schedule of a queue, as far as they are among these topics. */
function partsOf(queue: string, topics: ReadonlyMap<string, Configured>): string[] {
  const letters = `${DEFAULT_DEAD_LETTER_PREFIX}${queue}`
  const schedule = topics.get(queueLogNameOf(queue))
  const owner = topics.get(queue)
  if (owner === undefined && !schedule?.config[QUEUE_TOPIC]) return []
  const hasSchedule = schedule !== undefined && scheduleTargetOf(schedule) === queue
  const isQueue = hasSchedule || owner?.config[RETENTION_WAITS_FOR] === queue
  const hasLetters = isQueue && topics.get(letters)?.config[TAKES_DEAD_LETTERS] === 'true'
  return [...(hasLetters ? [letters] : []), ...(hasSchedule ? [queueLogNameOf(queue)] : [])]
}

/**
 * Returns a topic, or that of a queue, with the other topics of all its queues. It comes last, so that no worker meets a queue that is only
 * partly there.
 */
export function withQueueParts(name: string, topics: ReadonlyMap<string, Configured>): string[] {
  const topic = topics.get(queueLogNameOf(name))?.config[QUEUE_TOPIC] || name
  const further = [...topics.values()].flatMap(
    log => (log.config[QUEUE_TOPIC] === topic && scheduleTargetOf(log)) || [],
  )
  return [...[topic, ...further].flatMap(queue => partsOf(queue, topics)), topic]
}
