import type { Topics } from '../../groups/consumer/messages.ts'
import type { Clock } from '../../io/clock.ts'
import type { Image } from '../../metadata/image.ts'
import { TopicPattern } from './topic-pattern.ts'

/** Number of patterns that are kept ready. */
const PATTERNS_MAX = 1_000

/** The topics that consumer groups can read, as this node knows them. */
export class ClusterTopics implements Topics {
  readonly #image: () => Image
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #patterns = new Map<string, TopicPattern>()
  #unfinishedLooks = 0

  constructor(image: () => Image, clock: Pick<Clock, 'monotonic'>) {
    this.#image = image
    this.#clock = clock
  }

  /** Grows with each change of the metadata. It also grows while some names were not looked at yet: groups that ask again learn of more. */
  get version(): number {
    return this.#image().version + this.#unfinishedLooks
  }

  named(name: string): { readonly id: string; readonly partitions: number } | undefined {
    const topic = this.#image().topic(name)
    return topic && { id: topic.id, partitions: topic.rows.length }
  }

  nameOf(id: string): string | undefined {
    return this.#image().topicById(id)?.name
  }

  matching(pattern: string, held: Iterable<string>): readonly string[] {
    const known = this.#patterns.get(pattern) ?? new TopicPattern(pattern, this.#clock)
    this.#patterns.set(pattern, known)
    if (this.#patterns.size > PATTERNS_MAX) this.#patterns.delete(this.#patterns.keys().next().value!)
    const matching = known.matching(this.#image().topicNames)
    if (known.isDone) return matching

    this.#unfinishedLooks += 1
    const names = [...new Set(held)].flatMap(id => this.nameOf(id) ?? [])
    return [...new Set([...matching, ...names.filter(name => known.matches(name))])]
  }
}
