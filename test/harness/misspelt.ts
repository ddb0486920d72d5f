// Answers are untyped, so a misspelt field reads as `undefined`, and a wait for it would last until its limit. But a field may also be
// absent for now, however long that takes. So time is no evidence: a name counts as misspelt only if no answer can ever have it.

import { AsyncLocalStorage } from 'node:async_hooks'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './program.ts'

/** Two letters that changed places take two edits. */
const EDITS_MAX = 2
/** Keys of maps, such as configs and ids, look different. Shorter names are all alike. */
const FIELD_NAME = /^[a-z]{4,}$/i

const current = new AsyncLocalStorage<Misses>()

/** The fields that some work has looked for in answers, and has not found. */
export class Misses {
  readonly #objects = new Map<string, object>()

  during<T>(work: () => T): T {
    return current.run(this, work)
  }

  add(name: string, object: object): void {
    if (FIELD_NAME.test(name)) this.#objects.set(name, object)
  }

  /** Tells of a name that is nearly that of a field, and stands nowhere in the sources of DMQ. Null: there is none. */
  get misspelt(): string | null {
    for (const [name, object] of this.#objects) {
      const meant = Object.keys(object).find(field => areAlike(name, field, EDITS_MAX))
      if (meant !== undefined && !isInSources(name))
        return `no answer has a field ${name}, but this one has ${meant}`
    }
    return null
  }
}

const WATCHER: ProxyHandler<object> = {
  get(object, name) {
    if (typeof name === 'string' && !(name in object)) current.getStore()?.add(name, object)
    return Reflect.get(object, name)
  },
}

/** Parses JSON. Within {@link Misses.during}, its objects report the fields that they are asked for in vain. */
export function parseAnswer(text: string): any {
  if (current.getStore() === undefined) return JSON.parse(text)
  return JSON.parse(text, (_, value) =>
    typeof value === 'object' && value !== null && !Array.isArray(value) ? new Proxy(value, WATCHER) : value,
  )
}

/** Returns whether so many edits, each of one letter, make `b` of `a`. */
function areAlike(a: string, b: string, edits: number): boolean {
  if (a === '' || b === '') return a.length + b.length <= edits
  const [restOfA, restOfB] = [a.slice(1), b.slice(1)]
  if (a[0] === b[0]) return areAlike(restOfA, restOfB, edits)
  if (edits === 0) return false
  return (
    areAlike(restOfA, restOfB, edits - 1) ||
    areAlike(restOfA, b, edits - 1) ||
    areAlike(a, restOfB, edits - 1)
  )
}

let words: ReadonlySet<string> | undefined

function isInSources(name: string): boolean {
  words ??= new Set(
    globSync('{src,packages/*/src}/**/*.ts', { cwd: root }).flatMap(
      file => readFileSync(join(root, file), 'utf8').match(/\w+/g) ?? [],
    ),
  )
  return words.has(name)
}
