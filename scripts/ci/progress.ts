import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

type Result = { readonly name: string; readonly hasPassed: boolean; readonly seconds: number }

/** The results of steps or of test files, in a file, so that a run can go on after an interruption. */
export class Progress {
  readonly #path: string | undefined
  readonly #results: Result[] = []

  /** Without a path, nothing outlives this process. */
  constructor(path: string | undefined) {
    this.#path = path
    if (path === undefined) return
    mkdirSync(dirname(path), { recursive: true })
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
    this.#results = lines.map(line => JSON.parse(line))
  }

  of(name: string): readonly Result[] {
    return this.#results.filter(result => result.name === name)
  }

  hasPassed(name: string): boolean {
    return this.of(name).some(({ hasPassed }) => hasPassed)
  }

  /** Runs `work` unless it has passed before. Returns whether it has passed. */
  async attempt(name: string, work: () => Promise<boolean>): Promise<boolean> {
    if (this.hasPassed(name)) return true
    const began = performance.now()
    const result = { name, hasPassed: await work(), seconds: (performance.now() - began) / 1_000 }
    this.#results.push(result)
    if (this.#path !== undefined) appendFileSync(this.#path, `${JSON.stringify(result)}\n`)
    return result.hasPassed
  }
}
