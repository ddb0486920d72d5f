import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { ask } from './http.ts'
import type { NodeProcess } from './node-process.ts'

/** Longest turn of the event loop that a request may cause, in milliseconds of processor time. */
const LIMIT_MS = 50
/** Time of {@link yardstick} on a quiet machine. If it takes longer in the same minute, the limit grows with it. */
const YARDSTICK_MS = 45
/** Attempts for each request. One good attempt is enough: a garbage collection, or code that is not compiled yet, is not the request's fault. */
const TRIES = 12

const numbers = new Int32Array(4_000_000).map((_, i) => (i * 2_654_435_761) | 0)

/** Processor time that a fixed piece of work takes now, in ms. It grows when other programs use the caches as well. */
function yardstick(): number {
  const began = process.threadCpuUsage()
  let sum = 0
  for (let i = 0; i < 4_000_000; i++) sum = (sum + numbers[(i * 7_919) % numbers.length]!) | 0
  assert.notEqual(sum, 1)
  const { user, system } = process.threadCpuUsage(began)
  return (user + system) / 1_000
}

export function limitMs(): number {
  return LIMIT_MS * Math.max(1, yardstick() / YARDSTICK_MS)
}

/** Measures how long requests hold up the event loop of a node. */
export class Stalls {
  readonly measured: { readonly name: string; readonly ms: number }[] = []
  readonly #node: NodeProcess
  readonly #file: string

  /** Starts the node, which notes its long turns in a file of this folder. */
  static start(node: NodeProcess, folder: string): Stalls {
    const file = `${folder}/stalls`
    Object.assign(process.env, {
      STALLS: file,
      NODE_OPTIONS: `--import=${import.meta.resolve('./stall-watch.ts')}`,
    })
    node.start()
    // The stalls of other nodes and of commands do not matter.
    delete process.env.NODE_OPTIONS
    return new Stalls(node, file)
  }

  private constructor(node: NodeProcess, file: string) {
    this.#node = node
    this.#file = file
  }

  /** Returns the longest turn of the event loop during `work`, in milliseconds of processor time. */
  async longestDuring(work: () => Promise<unknown>): Promise<number> {
    const nextTurn = () => ask('GET', `${this.#node.url}/health/live`)
    await nextTurn()
    writeFileSync(this.#file, '')
    await work()
    // The node records a turn in the next turn, so this waits until the last one is recorded.
    for (let i = 0; i < 3; i++) await nextTurn()
    return Math.max(0, ...readFileSync(this.#file, 'utf8').split('\n').map(Number))
  }

  async isQuick(name: string, work: (attempt: number) => Promise<unknown>): Promise<void> {
    const found: string[] = []
    for (let i = 0; i < TRIES; i++) {
      const ms = await this.longestDuring(() => work(i))
      this.measured.push({ name, ms })

      const limit = limitMs()
      if (ms <= limit) return
      found.push(`${ms.toFixed(0)} ms where ${limit.toFixed(0)} are allowed`)
    }
    assert.fail(`${name} holds up the node: ${found.join(', ')}`)
  }
}
