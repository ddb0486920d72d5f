import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Chance } from '../harness/chance.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { eventsIn, type JobEvent, LOCK_MS } from './job-history.ts'

/** Between two faults of workers. */
const CALM_MS = [2_000, 8_000] as const

export type WorkerKind = 'http' | 'share'

/** Returns the library's option `tls` for the cluster in this folder, if that has certificates. */
export function tlsIn(home: string): { tls?: { ca: string } } {
  const file = join(home, 'certs', 'ca.crt')
  return existsSync(file) ? { tls: { ca: readFileSync(file, 'utf8') } } : {}
}

class WorkerProcess extends ServerProcess {
  readonly kind: WorkerKind
  readonly file: string
  readonly #addresses: string

  constructor(kind: WorkerKind, file: string, addresses: string) {
    super(`${kind} worker`)
    this.kind = kind
    this.file = file
    this.#addresses = addresses
    writeFileSync(file, '')
    this.start()
  }

  start(): void {
    const program = join(import.meta.dirname, `${this.kind}-worker.ts`)
    this.spawn([process.execPath, program, this.file, this.#addresses], { stdio: ['ignore', 'pipe', 'pipe'] })
  }
}

const FAULTS: Readonly<Record<string, (worker: WorkerProcess) => Promise<unknown>>> = {
  'kill -9 of a worker': worker => worker.end('SIGKILL'),
  'a worker is stopped': worker => worker.end('SIGTERM'),
  'a worker stands still beyond its locks': async worker => {
    worker.pause()
    await pause(1.2 * LOCK_MS)
    worker.wake()
  },
}

/** Workers of both kinds, in processes that meet one fault after the other. */
export class Crew {
  /** How often each fault was done. */
  readonly faults: Record<string, number> = {}
  /** The output of workers that have ended by themselves. */
  readonly crashes: string[] = []
  readonly #workers: readonly WorkerProcess[]
  readonly #calm = new AbortController()
  readonly #striking: Promise<void>

  /** `each`: the number of workers of each kind. */
  constructor(folder: string, addresses: Readonly<Record<WorkerKind, string>>, each: number, chance: Chance) {
    this.#workers = (['http', 'share'] as const).flatMap(kind =>
      Array.from(
        { length: each },
        (_, i) => new WorkerProcess(kind, join(folder, `${kind}-${i}.jobs`), addresses[kind]),
      ),
    )
    this.#striking = this.#strike(chance)
  }

  async #strike(chance: Chance): Promise<void> {
    const { signal } = this.#calm
    while (await pause(chance.between(...CALM_MS), true, { signal }).catch(() => false)) {
      this.#noteCrashes()
      const [name, run] = chance.pick(Object.entries(FAULTS))
      await run(chance.pick(this.#workers.filter(({ running }) => running)))
      this.faults[name] = (this.faults[name] ?? 0) + 1
      for (const worker of this.#workers) if (!worker.running) worker.start()
    }
  }

  #noteCrashes(): void {
    for (const { running, name, output } of this.#workers)
      if (!running) this.crashes.push(`a ${name} has crashed: ${output.slice(-2_000)}`)
  }

  /** Ends the faults. The workers go on. */
  calm(): Promise<void> {
    this.#calm.abort()
    return this.#striking
  }

  eventsOf(kind: WorkerKind): JobEvent[] {
    return this.#workers.filter(worker => worker.kind === kind).flatMap(({ file }) => eventsIn(file))
  }

  async stop(): Promise<void> {
    await this.calm()
    this.#noteCrashes()
    await Promise.all(this.#workers.map(worker => worker.end('SIGKILL')))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
