import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../harness/program.ts'
import { output } from './tools.ts'

/** A page of docs/operating, as the source of the commands that a test runs. */
export class Page {
  readonly #name: string
  readonly #text: string

  /** `commit`: the page as an older release has it. */
  constructor(name: string, commit?: string) {
    this.#name = `docs/operating/${name}.md`
    this.#text =
      commit === undefined
        ? readFileSync(join(root, this.#name), 'utf8')
        : output('git', ['show', `${commit}:${this.#name}`], { cwd: root })
  }

  /** Returns the code blocks between a heading and the next. */
  under(heading: string): string[] {
    const section = this.#text.split(/^##+ /m).find(text => text.startsWith(`${heading}\n`))
    assert.ok(section !== undefined, `${this.#name} has no heading "${heading}"`)
    return Array.from(section.matchAll(/^```\w+\n(.*?)\n```$/gms), ([, code]) => code!)
  }

  /** Returns those blocks by the names that the test gives them. It must name them all, so none goes untested unnoticed. */
  blocks<const N extends string>(heading: string, ...names: N[]): Record<N, string> {
    const blocks = this.under(heading)
    assert.equal(blocks.length, names.length, `the code blocks of "${heading}" in ${this.#name}`)
    return Object.fromEntries(names.map((name, i) => [name, blocks[i]!])) as Record<N, string>
  }
}
