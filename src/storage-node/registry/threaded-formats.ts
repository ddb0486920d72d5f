import { DmqError, ERRORS, type ErrorCode } from 'dmq-wire/base/errors'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { sizeText } from '../../shared/base/size-text.ts'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import { Thread } from '../../shared/io/thread.ts'
import type { FormatCalls, Formats } from '../../shared/schemas/formats.ts'

/** A call may take this much processor time, and more for each byte of its arguments. A busy machine does not count against it. */
const CPU_MS = 750
const CPU_MS_PER_KIB = 8
const CPU_MS_MAX = 10_000
/** A call that has waited longer for its turn is refused. */
const WAIT_MS_MAX = 20_000
const LOOK_EVERY_MS = 100
/** After this the thread ends, and gives its memory back. */
const IDLE_MS = 60_000

/** Runs the work on schemas in a thread, one call at a time, and ends a call that takes too much. The thread starts with the first call. */
export class ThreadedFormats implements FormatCalls {
  readonly #clock: Pick<Clock, 'timer' | 'monotonic'>
  readonly #heapBytes: number
  readonly #thread: Thread
  readonly #turns = new Semaphore(1)
  #timer: Timer | null = null

  constructor(clock: Pick<Clock, 'timer' | 'monotonic'>, heapBytes: number) {
    this.#clock = clock
    this.#heapBytes = heapBytes
    this.#thread = new Thread('./formats-thread', import.meta.url, heapBytes / 2 ** 20)
  }

  call<Name extends keyof Formats>(
    name: Name,
    ...args: Parameters<Formats[Name]>
  ): Promise<ReturnType<Formats[Name]>> {
    const calledAt = this.#clock.monotonic()
    return this.#turns.run(async () => {
      if (this.#clock.monotonic() - calledAt > WAIT_MS_MAX)
        throw new DmqError('OVERLOADED', 'too much work on schemas waits at this node; try again')
      this.#timer?.cancel()
      try {
        return (await this.#limited(name, args)) as ReturnType<Formats[Name]>
      } catch (error) {
        const { code = '', message } = error as NodeJS.ErrnoException
        if (Object.hasOwn(ERRORS, code)) throw new DmqError(code as ErrorCode, message)
        if (code !== 'ENOMEM') throw error
        const usual = 'such as for a pattern that backtracks, or for many alternatives inside each other'
        throw new DmqError(
          'SCHEMA_TOO_COMPLEX',
          `the schema takes more time or memory than is allowed, ${usual}. If it is only large, split it or raise --memory: this node has ${sizeText(this.#heapBytes)} for the work on schemas`,
        )
      } finally {
        this.#timer?.cancel()
        this.#timer = this.#thread.isRunning ? this.#clock.timer(IDLE_MS, () => this.end()) : null
      }
    })
  }

  async #limited(name: string, args: readonly unknown[]): Promise<unknown> {
    if (!this.#thread.isRunning) {
      this.#thread.begin()
      await this.#thread.call('limitHeap', this.#heapBytes)
    }
    // The thread has no other work, so what it has used until now is known before the call begins.
    const limit =
      (await this.#thread.cpuMs()) + Math.min(CPU_MS_MAX, CPU_MS + (CPU_MS_PER_KIB * bytesIn(args)) / 1024)
    let isOver = false
    const watch = (): void => {
      this.#timer = this.#clock.timer(LOOK_EVERY_MS, async () => {
        const used = await this.#thread.cpuMs()
        if (isOver) return
        if (used > limit) this.#thread.end()
        else watch()
      })
    }
    watch()
    return this.#thread.call(name, ...args).finally(() => {
      isOver = true
    })
  }

  end(): void {
    this.#timer?.cancel()
    this.#thread.end()
  }
}

function bytesIn(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  if (typeof value !== 'object' || value === null) return 0
  return Object.values(value).reduce((sum: number, inner) => sum + bytesIn(inner), 0)
}
