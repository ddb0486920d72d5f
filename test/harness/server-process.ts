import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { keepLog } from './kept-logs.ts'
import { explainers, within } from './until.ts'

const OUTPUT_CHARACTERS_MAX = 100_000

const children = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL')
})

/** Ends the child, even a paused one, when this process ends in any way except a kill. */
export function endWithUs(child: ChildProcess): void {
  children.add(child)
  child.once('exit', () => children.delete(child))
}

/** The process of a server. It can be killed, paused, woken and started again, and it does not outlive this process. */
export abstract class ServerProcess {
  readonly name: string
  /** The end of what it has written to its pipes, in all of its starts. */
  output = ''
  #child: ChildProcess | null = null
  #closed: Promise<unknown> = Promise.resolve()
  /** Stays among the explainers after a crash, since those last lines matter most. */
  readonly #explain = (): string => this.#lastLines

  constructor(name: string) {
    this.name = name
  }

  abstract start(): void

  protected spawn([program, ...args]: readonly string[], options: SpawnOptions): void {
    const child = spawn(program!, args, options)
    this.#child = child
    this.#closed = once(child, 'close')
    endWithUs(child)

    explainers.add(this.#explain)
    for (const pipe of [child.stdout, child.stderr])
      pipe?.on('data', (chunk: Buffer) => {
        this.output = (this.output + chunk.toString()).slice(-OUTPUT_CHARACTERS_MAX)
        keepLog(`${this.name} pid ${child.pid}`, chunk)
      })
  }

  get #lastLines(): string {
    const { exitCode, signalCode } = this.#child!
    const [state, count] = this.running ? ['', 5] : [` HAS ENDED (${signalCode ?? exitCode})`, 25]
    const lines = this.output.trimEnd().split('\n').slice(-count)
    return `${this.name}${state}:\n${lines.map(line => line.slice(0, 300)).join('\n')}`
  }

  get pid(): number {
    return this.#child!.pid!
  }

  get running(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Sends a signal and waits until the process has ended. Returns the exit code, null after a signal. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | null> {
    if (!this.running) {
      explainers.delete(this.#explain)
      return this.#child?.exitCode ?? null
    }
    this.#child!.kill(signal)
    return this.ended()
  }

  /** Waits until the process has ended and all of its output is there. Returns its exit code. */
  async ended(): Promise<number | null> {
    const child = this.#child!
    await within(`${this.name} ends`, this.#closed)
    if (child === this.#child) explainers.delete(this.#explain)
    return child.exitCode
  }

  /** Sends a message over the channel of a Node process. */
  tell(message: string): void {
    this.#child!.send(message)
  }

  /** Stops the process and keeps its connections open: a host that went silent. */
  pause(): void {
    this.#child!.kill('SIGSTOP')
  }

  wake(): void {
    this.#child!.kill('SIGCONT')
  }
}

/** A server with an address. */
export type Listening = ServerProcess & { readonly port: number; readonly url: string }

type Place = { readonly host: string; readonly port: number }

/** A server that is not DMQ, such as Apache Kafka or etcd. It runs from its creation on. */
export class ForeignServer extends ServerProcess {
  readonly port: number
  readonly url: string
  readonly #command: readonly string[]
  readonly #options: SpawnOptions

  constructor(name: string, { host, port }: Place, command: readonly string[], options: SpawnOptions) {
    super(name)
    this.port = port
    this.url = `http://${host}:${port}`
    this.#command = command
    this.#options = options
    this.start()
  }

  start(): void {
    this.spawn(this.#command, this.#options)
  }
}
