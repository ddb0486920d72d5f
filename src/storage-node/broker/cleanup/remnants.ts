import type { Clock, Timer } from '../../../shared/io/clock.ts'
import type { LogRewrites } from '../../records/log-rewrites.ts'
import type { HostedPartition } from '../hosted-partition.ts'

/** In a busy log the whole segment is gone by then, and nothing has to be rewritten. */
const STAYS_MS = 24 * 3_600_000
const LOOK_EVERY_MS = 10 * 60_000

export type RemnantsParts = {
  readonly clock: Clock
  readonly hosted: () => Iterable<HostedPartition>
  readonly rewrites: Pick<LogRewrites, 'trim'>
  readonly hasSpace: () => boolean
}

/** `trimmedAt`: the start of the log at the last rewrite, which cannot split the batch that has it. */
type Remnant = { readonly base: number; readonly since: number; readonly trimmedAt?: number }

/** Takes deleted records off the disk that share their segment with records that stay. Each replica does that for itself. */
export class Remnants {
  readonly #parts: RemnantsParts
  readonly #found = new WeakMap<HostedPartition, Remnant>()
  #timer: Timer

  constructor(parts: RemnantsParts) {
    this.#parts = parts
    this.#timer = this.#runDueWorkLater()
  }

  stop(): void {
    this.#timer.cancel()
  }

  #runDueWorkLater(): Timer {
    return this.#parts.clock.timer(LOOK_EVERY_MS, () => {
      this.#timer = this.#runDueWorkLater()
      return this.runDueWork()
    })
  }

  async runDueWork(): Promise<void> {
    for (const hosted of [...this.#parts.hosted()]) if (hosted.hasLog) await this.#lookAt(hosted)
  }

  async #lookAt(hosted: HostedPartition): Promise<void> {
    const { clock, rewrites, hasSpace } = this.#parts
    const { log } = hosted
    const segment = log.trimmer.remnant
    const found = this.#found.get(hosted)
    const now = clock.monotonic()
    const start = log.durableStart
    if (segment === null) this.#found.delete(hosted)
    else if (found?.base !== segment.base) this.#found.set(hosted, { base: segment.base, since: now })
    else if (
      found.trimmedAt !== start &&
      now - found.since >= STAYS_MS &&
      hasSpace() &&
      (await rewrites.trim(log))
    )
      this.#found.set(hosted, { base: log.trimmer.remnant?.base ?? start, since: now, trimmedAt: start })
  }
}
