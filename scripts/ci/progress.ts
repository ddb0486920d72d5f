import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { isStillAt } from './changes.ts'

type Result = { readonly name: string; readonly hasPassed: boolean; readonly seconds: number }

/** The results of steps or of test files, in a file, so that a run can go on after an interruption. */
export class Progress {
  readonly #path: string | undefined
  readonly #results: Result[] = []
  readonly #isCurrent: () => boolean

  /** `path` lies in a folder that is named after the commit which the results are for. Without one, nothing outlives this process. */
  static of(path: string | undefined): Progress {
    return new Progress(path, () => path === undefined || isStillAt(basename(dirname(path))))
  }

  /** `isCurrent` returns whether the code is still that which the results are for. */
  constructor(path: string | undefined, isCurrent: () => boolean) {
    this.#path = path
    this.#isCurrent = isCurrent
    if (path === undefined) return
    mkdirSync(dirname(path), { recursive: true })
    if (existsSync(path)) this.#results = JSON.parse(readFileSync(path, 'utf8'))
  }

  get hasFailures(): boolean {
    return this.#results.some(({ hasPassed }) => !hasPassed)
  }

  resultsOf(name: string): readonly Result[] {
    return this.#results.filter(result => result.name === name)
  }

  hasPassed(name: string): boolean {
    return this.resultsOf(name).some(({ hasPassed }) => hasPassed)
  }

  /** Runs `work` unless it has passed before. Returns whether it has passed. */
  async attempt(name: string, work: () => Promise<boolean>): Promise<boolean> {
    if (this.hasPassed(name)) return true
    this.#requireCurrent()
    const began = performance.now()
    const result = { name, hasPassed: await work(), seconds: (performance.now() - began) / 1_000 }
    this.#requireCurrent()
    this.#results.push(result)
    if (this.#path !== undefined) {
      writeFileSync(`${this.#path}.new`, JSON.stringify(this.#results))
      renameSync(`${this.#path}.new`, this.#path)
    }
    return result.hasPassed
  }

  #requireCurrent(): void {
    if (!this.#isCurrent())
      throw new Error(
        'the files have changed during the run, so its results are not those of the commit. Commit or undo the changes, and run it again',
      )
  }
}
