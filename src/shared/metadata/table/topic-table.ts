import type { Topic } from '../topic.ts'
import { PAGE_TOPICS, pageOfTopic, TopicPage, topicInPage } from './topic-page.ts'

/** A read-only list of topics, as they were when captured. A plain array also fits this type. */
export type Topics = Iterable<Topic> & {
  readonly length: number
  at(index: number): Topic | undefined
  slice(start: number, end: number): readonly Topic[]
}

/**
 * All topics, by the numbers that the partition table gives them. They lie in pages of columns. As hundreds of thousands of
 * objects with lists, they would be most of the heap of a large node, and most of what each garbage collection looks
 * through. A captured page is copied before it changes.
 */
export class TopicTable {
  readonly #numbers = new Map<string, number>()
  readonly #pages: TopicPage[] = []
  /** Flag for each page: true while nobody has captured it as it is. */
  #own: boolean[] = []
  /** Topic that was asked for last: callers that go through the rows of a topic ask for it with each row. */
  #last: { readonly number: number; readonly topic: Topic } | null = null

  /** Number of topics. */
  get size(): number {
    return this.#numbers.size
  }

  /** Returns undefined if there is no topic of that name. */
  numberOf(name: string): number | undefined {
    return this.#numbers.get(name)
  }

  /** Returns the name of a topic, always the same string. Empty: the number is free. */
  nameOf(number: number): string {
    return this.#pages[pageOfTopic(number)]?.nameAt(topicInPage(number)) ?? ''
  }

  at(number: number): Topic | undefined {
    if (this.#last?.number === number) return this.#last.topic
    if (this.nameOf(number) === '') return undefined
    const topic = this.#pages[pageOfTopic(number)]!.at(topicInPage(number))
    this.#last = { number, topic }
    return topic
  }

  /** Puts a topic where there is none, or one of the same name. */
  set(number: number, topic: Topic): void {
    this.#last = null
    if (this.nameOf(number) === '') this.#numbers.set(topic.name, number)
    this.#writable(number).set(topicInPage(number), topic)
  }

  remove(number: number): void {
    this.#last = null
    this.#numbers.delete(this.nameOf(number))
    this.#writable(number).remove(topicInPage(number))
  }

  #writable(number: number): TopicPage {
    const page = pageOfTopic(number)
    while (this.#pages.length <= page) this.#own[this.#pages.push(new TopicPage()) - 1] = true
    if (!this.#own[page]) this.#pages[page] = new TopicPage(this.#pages[page])
    this.#own[page] = true
    return this.#pages[page]!
  }

  /** Captures all topics as they are now, unordered; or those of `names`, in that order. Later changes do not show in them. */
  capture(names?: readonly string[]): Topics {
    const numbers = names === undefined ? this.#all() : Int32Array.from(names, name => this.numberOf(name)!)
    return new CapturedTopics(this.#captured(), numbers)
  }

  /** Captures all topics as they are now, by their numbers. Later changes do not show in them. */
  captureNumbered(): (number: number) => Topic {
    const pages = this.#captured()
    let last: { readonly number: number; readonly topic: Topic } | null = null
    return number => {
      if (last?.number !== number)
        last = { number, topic: pages[pageOfTopic(number)]!.at(topicInPage(number)) }
      return last.topic
    }
  }

  #captured(): readonly TopicPage[] {
    this.#own = this.#own.map(() => false)
    return [...this.#pages]
  }

  #all(): Int32Array {
    const numbers = new Int32Array(this.size)
    const end = this.#pages.length * PAGE_TOPICS
    let next = 0
    for (let number = 0; number < end; number++) if (this.nameOf(number) !== '') numbers[next++] = number
    return numbers
  }
}

class CapturedTopics implements Topics {
  readonly #pages: readonly TopicPage[]
  readonly #numbers: Int32Array

  constructor(pages: readonly TopicPage[], numbers: Int32Array) {
    this.#pages = pages
    this.#numbers = numbers
  }

  get length(): number {
    return this.#numbers.length
  }

  at(index: number): Topic | undefined {
    const number = this.#numbers.at(index)
    return number === undefined ? undefined : this.#of(number)
  }

  slice(start: number, end: number): readonly Topic[] {
    return Array.from(this.#numbers.subarray(start, end), number => this.#of(number))
  }

  *[Symbol.iterator](): Generator<Topic> {
    for (const number of this.#numbers) yield this.#of(number)
  }

  #of(number: number): Topic {
    return this.#pages[pageOfTopic(number)]!.at(topicInPage(number))
  }
}
