import { LoginBusy } from './scram.ts'

type Job = () => Promise<void>

/** Runs one job at a time. Addresses take turns, and so do the names of an address. So a flood holds up others by few jobs. */
export class FairQueue {
  readonly #waitingMax: number
  readonly #addresses = new Map<string, { count: number; readonly names: Map<string, Job[]> }>()
  #isWorking = false

  /** `waitingMax`: jobs of one address. */
  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax
  }

  /** Rejects with {@link LoginBusy} if too many jobs of this address wait. */
  run<T>(address: string, name: string, work: () => Promise<T>): Promise<T> {
    const waiting = this.#addresses.get(address) ?? { count: 0, names: new Map<string, Job[]>() }
    if (waiting.count >= this.#waitingMax) return Promise.reject(new LoginBusy())
    return new Promise((resolve, reject) => {
      const jobs = waiting.names.get(name) ?? []
      jobs.push(() => work().then(resolve, reject))
      waiting.names.set(name, jobs)
      waiting.count += 1
      this.#addresses.set(address, waiting)
      void this.#work()
    })
  }

  async #work(): Promise<void> {
    if (this.#isWorking) return
    this.#isWorking = true
    for (const [address, waiting] of this.#addresses) {
      const [name, jobs] = waiting.names.entries().next().value!
      await jobs[0]!()
      jobs.shift()
      // What is put back goes to the end, where the loop finds it again.
      waiting.names.delete(name)
      if (jobs.length > 0) waiting.names.set(name, jobs)
      this.#addresses.delete(address)
      if (--waiting.count > 0) this.#addresses.set(address, waiting)
    }
    this.#isWorking = false
  }
}
