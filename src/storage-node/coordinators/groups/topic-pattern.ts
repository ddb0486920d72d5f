import { RE2JS } from 're2js'
import type { Clock } from '../../../shared/io/clock.ts'

/** Largest program of a compiled pattern: the time for a name grows with it. Patterns that list a hundred names are smaller. */
const PROGRAM_MAX = 2_000
/** Maximum number of repetitions in a pattern. Compiling them takes long: a few characters can ask for a million copies. */
const REPETITIONS_MAX = 100
const CHARACTERS_MAX = 10_000
/** Time for new names in one call. The rest is looked at next time, so that nobody else waits. */
const LOOK_MS = 20

/** Returns null if the text is no pattern in the syntax of RE2, which Kafka takes, or would cost too much. */
export function compiledPattern(text: string): RE2JS | null {
  const repetitions = [...text.matchAll(/\{(\d+)(?:,(\d+))?/g)].map(([, least, most]) =>
    Number(most ?? least),
  )
  if (text.length > CHARACTERS_MAX || repetitions.reduce((sum, each) => sum + each, 0) > REPETITIONS_MAX)
    return null
  try {
    const pattern = RE2JS.compile(text)
    return pattern.programSize() > PROGRAM_MAX ? null : pattern
  } catch {
    return null
  }
}

/** Looks at each name once: there may be many, and they change seldom. */
export class TopicPattern {
  readonly #pattern: RE2JS | null
  readonly #clock: Pick<Clock, 'monotonic'>
  #verdicts: Map<string, boolean> = new Map()
  #names: readonly string[] = []
  #matching: readonly string[] = []
  /** True: all names have been looked at. */
  isDone = true

  constructor(text: string, clock: Pick<Clock, 'monotonic'>) {
    this.#pattern = compiledPattern(text)
    this.#clock = clock
  }

  /** Returns the names that match, among those that were looked at until now. */
  matching(names: readonly string[]): readonly string[] {
    if (names === this.#names && this.isDone) return this.#matching

    const before = this.#verdicts
    this.#verdicts = new Map()
    const unknown: string[] = []
    for (const name of names) {
      const known = before.get(name)
      if (known === undefined) unknown.push(name)
      else this.#verdicts.set(name, known)
    }

    // The time begins here, and is enough for one name at least: otherwise a look at very many names would never end.
    const end = this.#clock.monotonic() + LOOK_MS
    for (const name of unknown) {
      this.#verdicts.set(name, this.matches(name))
      if (this.#clock.monotonic() >= end) break
    }

    this.isDone = this.#verdicts.size === names.length
    this.#names = names
    this.#matching = names.filter(name => this.#verdicts.get(name))
    return this.#matching
  }

  matches(name: string): boolean {
    return this.#pattern?.matches(name) === true
  }
}
