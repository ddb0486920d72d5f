import { USUAL_LETTER_PREFIX } from '../../shared/base/schedule-name.ts'
import { scheduleNameOf, scheduleTargetOf } from '../../shared/metadata/schedule-topic.ts'
import { RETENTION_WAITS_FOR, TAKES_DEAD_LETTERS } from '../../shared/metadata/topic-config.ts'
import type { SourceTopic, TargetTopic, TopicFacts } from './ends.ts'
import type { CopyOptions } from './options.ts'

/** A queue is three topics. Whoever names the one with its jobs also means its scheduled jobs and its dead-letter queue. */
export class QueueParts {
  readonly #options: CopyOptions
  readonly #factsOf: (topic: SourceTopic) => Promise<TopicFacts | string>
  /** By origin, for the topics whose names fit. */
  readonly #isPart = new Map<string, boolean>()

  constructor(options: CopyOptions, factsOf: (topic: SourceTopic) => Promise<TopicFacts | string>) {
    this.#options = options
    this.#factsOf = factsOf
  }

  /** Returns the topic to which one of this name would belong; null: none. */
  static ownerOf(name: string): string | null {
    const suffix = scheduleNameOf('')
    if (name.endsWith(suffix)) return name.slice(0, -suffix.length)
    return name.startsWith(USUAL_LETTER_PREFIX) ? name.slice(USUAL_LETTER_PREFIX.length) : null
  }

  /** Returns the named topics, and those of the others that are parts of their queues. */
  async chosenOf(found: readonly SourceTopic[], isNamed: (name: string) => boolean): Promise<SourceTopic[]> {
    const chosen: SourceTopic[] = []
    for (const topic of found) {
      if (!isNamed(topic.name)) {
        if (!(await this.#isPartIn(found, topic))) continue
        this.#followRename(topic.name)
      }
      chosen.push(topic)
    }
    return chosen
  }

  /** A queue's schedule is found by its name. In a restore beside the live queue no part can keep its name. One that is being copied does. */
  async followRenames(
    topics: readonly SourceTopic[],
    there: ReadonlyMap<string, TargetTopic>,
  ): Promise<void> {
    for (const topic of topics) {
      const { name } = topic
      const owner = QueueParts.ownerOf(name)
      if (owner === null || !this.#options.renamed.has(owner)) continue
      const follows = there.has(name) ? there.get(name)!.origin === null : name === scheduleNameOf(owner)
      if (follows && (await this.#isPartIn(topics, topic))) this.#followRename(name)
    }
  }

  #followRename(name: string): void {
    const { renamed, tell } = this.#options
    const owner = QueueParts.ownerOf(name)!
    const into = renamed.get(owner)
    if (into === undefined || renamed.has(name)) return
    renamed.set(name, name === scheduleNameOf(owner) ? scheduleNameOf(into) : `${USUAL_LETTER_PREFIX}${into}`)
    tell(`${name}: it belongs to the queue ${owner}, and is copied as ${renamed.get(name)}`)
  }

  async #isPartIn(topics: readonly SourceTopic[], topic: SourceTopic): Promise<boolean> {
    const ownerName = QueueParts.ownerOf(topic.name)
    const owner = ownerName === null ? undefined : topics.find(({ name }) => name === ownerName)
    if (owner === undefined) return false
    const known = this.#isPart.get(topic.origin)
    if (known !== undefined) return known
    const facts = await this.#factsOf(topic)
    const ofOwner = await this.#factsOf(owner)
    if (typeof facts === 'string')
      this.#options.tell(
        `${topic.name}: it may belong to the queue ${owner.name}, and is not copied: ${facts}`,
      )
    const belongs =
      typeof facts !== 'string' && typeof ofOwner !== 'string' && isPartOf(owner.name, ofOwner, facts)
    this.#isPart.set(topic.origin, belongs)
    return belongs
  }
}

type Configured = Pick<TopicFacts, 'config'>

function isPartOf(name: string, owner: Configured, part: Configured): boolean {
  const takesLetters =
    part.config[TAKES_DEAD_LETTERS] === 'true' && owner.config[RETENTION_WAITS_FOR] === name
  return takesLetters || scheduleTargetOf(part) === name
}

/** Returns a topic with the other topics of its queue. It comes last, so that no worker meets a queue that is only partly there. */
export function withQueueParts(name: string, topics: ReadonlyMap<string, Configured>): string[] {
  const owner = topics.get(name)
  const parts = [`${USUAL_LETTER_PREFIX}${name}`, scheduleNameOf(name)].filter(one => {
    const part = topics.get(one)
    return owner !== undefined && part !== undefined && isPartOf(name, owner, part)
  })
  return [...parts, name]
}
