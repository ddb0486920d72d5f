import type { Calls } from './calls.ts'
import type { Link, LinkEvents } from './link.ts'
import type { ClusterOptions } from './types.ts'

/** A call that has no answer yet. `call` keeps the caller's stack, so that a failure points to the line of the test. */
type Waiting = { resolve(value: unknown): void; reject(error: Error): void; readonly call: Error }
type Method = (...args: never[]) => unknown
type Names = { [Name in keyof Calls]: Calls[Name] extends Method ? Name : never }[keyof Calls]
type ArgsOf<M> = M extends (...args: infer Args) => unknown ? Args : never
type ResultOf<M> = M extends (...args: never[]) => infer Result ? Awaited<Result> : never

/** A call to one cluster. `start`, with its options, comes first. */
export type Call = {
  readonly id: number
  readonly cluster: number
  readonly name: Names | 'start'
  readonly args: readonly unknown[]
}
export type Reply = { readonly id: number; readonly value?: unknown; readonly error?: string }

/** A cluster in another thread: calls methods of {@link Calls} there. */
export type RemoteCluster = {
  call<Name extends Names>(name: Name, ...args: ArgsOf<Calls[Name]>): Promise<ResultOf<Calls[Name]>>
}

/** The clusters that this process has in another thread. They keep the process alive only while it waits for an answer. */
export class Clusters {
  readonly #link: Link
  readonly #waiting = new Map<number, Waiting>()
  #calls = 0
  #clusters = 0
  /** Reason why the thread is gone. */
  #failure: Error | null = null

  constructor(link: (events: LinkEvents) => Link) {
    this.#link = link({
      heard: message => this.#heard(message as Reply),
      ended: error => this.#fail(error),
    })
    this.#link.hold(false)
  }

  get hasEnded(): boolean {
    return this.#failure !== null
  }

  async start(options: ClusterOptions): Promise<RemoteCluster> {
    const cluster = ++this.#clusters
    await this.#send(cluster, 'start', [options])
    return {
      call: <Name extends Names>(name: Name, ...args: ArgsOf<Calls[Name]>) =>
        this.#send(cluster, name, args) as Promise<ResultOf<Calls[Name]>>,
    }
  }

  async #send(cluster: number, name: Call['name'], args: readonly unknown[]): Promise<unknown> {
    if (this.#failure !== null) throw this.#failure
    const call: Call = { id: ++this.#calls, cluster, name, args }
    // This throws if an argument cannot be copied. Then no answer will come, and nothing may wait for one.
    this.#link.send(call)
    this.#link.hold(true)
    const here = new Error(name)
    return new Promise((resolve, reject) => this.#waiting.set(call.id, { resolve, reject, call: here }))
  }

  #heard({ id, value, error }: Reply): void {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    if (this.#waiting.size === 0) this.#link.hold(false)
    if (waiting === undefined) return
    if (error === undefined) return waiting.resolve(own(value))
    const failure = new Error(error)
    failure.stack = waiting.call.stack!.replace(/^.*/, () => `Error: ${error}`)
    waiting.reject(failure)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    for (const { reject } of this.#waiting.values()) reject(this.#failure)
    this.#waiting.clear()
  }
}

/** Copies a value into arrays and objects of this file. Jest gives each test file its own kind of them, and tells them from others. */
function own(value: unknown): unknown {
  if (Array.isArray(value)) return Array.from(value, own)
  if (value === null || typeof value !== 'object') return value
  if (ArrayBuffer.isView(value)) return Uint8Array.from(value as Uint8Array)
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, own(inner)]))
}
