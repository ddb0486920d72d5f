import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { numberIn } from '../../../test/harness/proc.ts'
import type { Figures } from '../rows.ts'

const PREDICTABLE = [
  '--predictable',
  '--random-seed=1',
  '--hash-seed=1',
  '--min-semi-space-size=8',
  '--no-memory-reducer',
]
/** Callgrind would count each byte of a `rep movsb`. */
const PLAIN_COPIES =
  'glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff'
const COLLECTOR =
  /Scaveng|Sweep|Mark(ing|Compact)|Evacuat|FreeList|SizeFromMap|Visitor|BodyDescriptor|heap::base|GlobalHandles|std::o?stream|JSONWriter/

/** A process of Node with `probe.cjs`. It ends with this one. */
export class Probed {
  readonly #child: ChildProcess
  readonly #profile: string | undefined
  readonly #responses: AsyncIterator<string>

  /** With `profile` it runs in callgrind, which writes there. */
  constructor(args: readonly string[], env: NodeJS.ProcessEnv, profile?: string) {
    const node = [process.execPath, '-r', join(import.meta.dirname, 'probe.cjs')]
    const callgrind = [
      'valgrind',
      '-q',
      '--tool=callgrind',
      '--instr-atstart=no',
      `--callgrind-out-file=${profile}`,
    ]
    const [program, ...rest] = profile ? [...callgrind, ...node, ...PREDICTABLE, ...args] : [...node, ...args]
    this.#profile = profile
    this.#child = spawn(program!, rest, {
      env: profile ? { ...env, GLIBC_TUNABLES: PLAIN_COPIES } : env,
      stdio: ['ignore', 'ignore', 'inherit', 'pipe', 'pipe'],
    })
    this.#child.on('exit', () => {
      if (!this.#child.killed) throw new Error(`${args.join(' ')} has ended`)
    })
    // A process that is killed resets its pipes.
    for (const descriptor of [3, 4] as const) this.#pipe(descriptor).on('error', () => {})
    this.#responses = createInterface(this.#pipe(3))
      .on('error', () => {})
      [Symbol.asyncIterator]()
  }

  #pipe(descriptor: 3 | 4): Duplex {
    return this.#child.stdio[descriptor] as Duplex
  }

  async ask(order: string, value?: number): Promise<Figures> {
    this.#pipe(3).write(JSON.stringify([order, value]))
    return JSON.parse((await this.#responses.next()).value)
  }

  /** Ends a `hold`. */
  release(): void {
    this.#pipe(4).write('.')
  }

  #ofThreads(file: string): string[] {
    const folder = `/proc/${this.#child.pid}/task`
    return readdirSync(folder).map(id => readFileSync(`${folder}/${id}/${file}`, 'utf8'))
  }

  /** Resolves when no thread runs or waits for the disk. */
  async quiet(): Promise<void> {
    for (let calm = 0; calm < 2;) {
      calm = this.#ofThreads('stat').every(stat => stat.includes(') S ')) ? calm + 1 : 0
      if (calm === 0) await pause(this.#profile ? 5 : 1)
    }
  }

  /** What the kernel has counted since its start. */
  usage(): Figures {
    const io = (name: string): number => numberIn(this.#child.pid!, 'io', name)
    const ns = this.#ofThreads('schedstat').reduce((sum, line) => sum + Number.parseInt(line, 10), 0)
    return { 'CPU µs': ns / 1_000, 'reads, writes': io('syscr') + io('syscw') }
  }

  async beginInstructions(): Promise<void> {
    await this.#callgrind('instrumentation', 'on')
  }

  async endInstructions(): Promise<Figures> {
    await this.#callgrind('dump')
    await this.#callgrind('instrumentation', 'off')
    return instructionsIn(readFileSync(`${this.#profile}.1`, 'utf8'))
  }

  #callgrind(...order: string[]): Promise<unknown> {
    return promisify(execFile)('vgdb', [`--pid=${this.#child.pid}`, ...order])
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}

/** The collector and the optimising compiler are counted apart: their large pieces of work fall into one run and not into the next. */
function instructionsIn(profile: string): Figures {
  const names = new Map<string, string>()
  const sums = { instructions: 0, collector: 0, compiler: 0 }
  let inside: keyof typeof sums = 'instructions'
  let [called, isOfCall] = ['', false]
  for (const line of profile.split('\n')) {
    const [, isCalled, id, given] = /^(c?)fn=\((\d+)\)(.*)/.exec(line) ?? []
    if (id !== undefined) {
      const name = names.get(id) ?? given!
      names.set(id, name)
      if (isCalled) called = name
      else inside = COLLECTOR.test(name) && !/compiler::|maglev::/.test(name) ? 'collector' : 'instructions'
    }
    const count = /^[\d+*-]/.test(line) ? Number(line.split(' ')[1] ?? 0) : 0
    if (!isOfCall) sums[inside] += count
    else if (called.includes('Compiler::CompileOptimized')) sums.compiler += count
    isOfCall = line.startsWith('calls=')
  }
  return { ...sums, instructions: sums.instructions - sums.compiler }
}
