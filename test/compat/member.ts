import { type ClientSpec, ForeignClient } from '../harness/foreign-client.ts'
import { until } from '../harness/until.ts'

/** A process with a member of a group. */
export class Member {
  readonly client: ForeignClient
  readonly read: number[] = []
  readonly committed: number[] = []
  owned: readonly number[] = []
  fault: Error | null = null
  #isOver = false
  #hasEnded = false

  constructor(spec: ClientSpec, servers: string, topic: string, config: object) {
    this.client = new ForeignClient(spec, servers, event => {
      if (event.owned !== undefined) this.owned = event.owned
      if (event.read !== undefined) this.read.push(Number(event.read))
      if (event.committed !== undefined) this.committed.push(Number(event.committed))
    })
    this.client.process.once('close', () => {
      this.#hasEnded = true
    })
    this.client.call('join', { topic, config }).catch(error => {
      if (!this.#isOver) this.fault = error
    })
  }

  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#isOver = true
    this.client.process.stdin!.end()
    this.client.process.kill(signal)
    await until(`a member ends after ${signal}`, async () => this.#hasEnded)
    this.owned = []
  }
}
