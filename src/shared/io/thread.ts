import { parentPort, Worker } from 'node:worker_threads'
import { messageOf } from 'dmq-wire/base/errors'
import { ownsMemory } from '../base/own-memory.ts'

type Call = { readonly id: number; readonly name: string; readonly args: readonly unknown[] }
type Reply = {
  readonly id: number
  readonly value?: unknown
  readonly error?: { readonly message: string; readonly code?: string | undefined }
}

/**
 * An object in a thread of its own: long work there does not block this thread. Arguments and results are copied, unless they are handed over.
 */
export class Thread {
  readonly #file: URL
  readonly #asked = new Map<number, PromiseWithResolvers<unknown>>()
  readonly #heapMiB: number | undefined
  #worker: Worker | null = null
  #lastId = 0

  /**
   * `name`: the module that runs in the thread, without its ending. It lies beside the module at `url`, and calls {@link answerCalls}.
   * `heapMiB`: the thread ends if its objects take more.
   */
  constructor(name: string, url: string, heapMiB?: number) {
    this.#heapMiB = heapMiB
    // The published package is compiled.
    this.#file = new URL(`${name}${url.endsWith('.ts') ? '.ts' : '.js'}`, url)
  }

  get isRunning(): boolean {
    return this.#worker !== null
  }

  /** Returns the processor time that the thread has used; 0: it is gone. */
  async cpuMs(): Promise<number> {
    const used = await this.#worker?.cpuUsage().catch(() => undefined)
    return used === undefined ? 0 : (used.user + used.system) / 1_000
  }

  /** Starts the thread, if it does not run. Throws with code ENOMEM if the system gives none. */
  begin(): void {
    try {
      this.#worker ??= this.#started()
    } catch (error) {
      throw gone(messageOf(error))
    }
  }

  /** Rejects with code ENOMEM when the thread is gone: what the object had learnt is lost with it. */
  async call(name: string, ...args: readonly unknown[]): Promise<unknown> {
    if (this.#worker === null) throw gone('it has ended')
    const call: Call = { id: ++this.#lastId, name, args }
    const asked = Promise.withResolvers<unknown>()
    this.#asked.set(call.id, asked)
    // The process does not end while somebody waits for an answer.
    this.#worker.ref()
    this.#worker.postMessage(call, movedOf(args))
    return asked.promise
  }

  #started(): Worker {
    const resourceLimits = this.#heapMiB === undefined ? {} : { maxOldGenerationSizeMb: this.#heapMiB }
    const worker = new Worker(this.#file, { resourceLimits })
    worker.unref()
    worker.on('message', (reply: Reply) => this.#answered(reply))
    worker.on('error', error => this.#gone(worker, messageOf(error)))
    worker.on('exit', () => this.#gone(worker, 'it has ended'))
    return worker
  }

  #answered({ id, value, error }: Reply): void {
    const asked = this.#asked.get(id)
    this.#asked.delete(id)
    if (this.#asked.size === 0) this.#worker?.unref()
    if (error === undefined) asked?.resolve(value)
    else asked?.reject(Object.assign(new Error(error.message), { code: error.code }))
  }

  #gone(worker: Worker, why: string): void {
    if (this.#worker !== worker) return
    this.#worker = null
    for (const asked of this.#asked.values()) asked.reject(gone(why))
    this.#asked.clear()
  }

  /** Ends the thread and frees its memory. */
  end(): void {
    const worker = this.#worker
    if (worker === null) return
    this.#gone(worker, 'it was ended')
    void worker.terminate()
  }
}

/** A thread ends by itself, or does not begin, only when there is no memory left, or no thread. */
function gone(why: string): Error {
  return Object.assign(new Error(`a thread is gone: ${why}`), { code: 'ENOMEM' })
}

const handedOver = new WeakSet<object>()

/** Lets an argument or a result move to the other thread without a copy, if its memory is its own. It is gone here afterwards. */
export function handOver(bytes: Uint8Array): Uint8Array {
  if (ownsMemory(bytes)) handedOver.add(bytes)
  return bytes
}

function movedOf(values: readonly unknown[]): ArrayBuffer[] {
  return values.flatMap(value =>
    value instanceof Uint8Array && handedOver.has(value) ? (value.buffer as ArrayBuffer) : [],
  )
}

/** Called in the thread: passes the calls that arrive to this object. */
export function answerCalls(object: object): void {
  const methods = object as Record<string, (...args: readonly unknown[]) => unknown>
  parentPort!.on('message', async ({ id, name, args }: Call) => {
    try {
      const value = await methods[name]!(...args)
      parentPort!.postMessage({ id, value } satisfies Reply, movedOf([value]))
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      parentPort!.postMessage({ id, error: { message: messageOf(error), code } } satisfies Reply)
    }
  })
}
