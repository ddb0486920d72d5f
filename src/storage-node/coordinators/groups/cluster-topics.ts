import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { onTopic } from 'dmq-wire/security/acl'
import type { Clock } from '../../../shared/io/clock.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { authorize, type Subject } from '../../../shared/security/authorizer.ts'
import type { Topics } from '../../groups/consumer/messages.ts'
import { TopicPattern } from './topic-pattern.ts'

/** Number of patterns that are kept ready. */
const PATTERNS_MAX = 1_000

/** The topics that consumer groups can read, as this node knows them. */
export class ClusterTopics implements Topics {
  readonly #image: () => Image
  readonly #clock: Pick<Clock, 'monotonic' | 'afterPending'>
  readonly #patterns = new BoundedMap<string, TopicPattern>(PATTERNS_MAX)
  /** One look in each turn of the event loop, however many members wait for theirs. */
  readonly #looks = new Semaphore(1)
  #unfinishedLooks = 0

  constructor(image: () => Image, clock: Pick<Clock, 'monotonic' | 'afterPending'>) {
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

  /** Where rights are enforced, a member gets only topics that it may describe. Until its first heartbeat here, those are the ones that its group has. */
  matching(pattern: string, held: Iterable<string>, viewer?: string): readonly string[] {
    const ids = new Set(held)
    const names = this.#matching(pattern, ids)
    const { security } = this.#image()
    if (security.mode.rights !== 'enforced') return names
    if (viewer === undefined) return names.filter(name => ids.has(this.named(name)?.id ?? ''))
    const subject = JSON.parse(viewer) as Subject
    return names.filter(name => authorize(security, subject, onTopic('DESCRIBE', name)).isAllowed)
  }

  /** Resolves when the pattern was tried on the name of every topic, so that an assignment by it is whole. Other requests are served meanwhile. */
  async resolvePattern(pattern: string): Promise<void> {
    const known = this.#patternOf(pattern)
    const look = async (): Promise<boolean> => {
      known.matching(this.#image().topicNames)
      if (known.isDone) return true
      await new Promise<void>(resolve => this.#clock.afterPending(resolve))
      return false
    }
    while (!(await this.#looks.run(look)));
  }

  #patternOf(pattern: string): TopicPattern {
    const known = this.#patterns.get(pattern) ?? new TopicPattern(pattern, this.#clock)
    this.#patterns.set(pattern, known)
    return known
  }

  #matching(pattern: string, held: ReadonlySet<string>): readonly string[] {
    const known = this.#patternOf(pattern)
    const matching = known.matching(this.#image().topicNames)
    if (known.isDone) return matching

    this.#unfinishedLooks += 1
    const names = [...held].flatMap(id => this.nameOf(id) ?? [])
    return [...new Set([...matching, ...names.filter(name => known.matches(name))])]
  }
}
