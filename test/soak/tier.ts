import { setTimeout as pause } from 'node:timers/promises'
import { startBucketServer } from '../harness/bucket-server.ts'
import { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import { TcpProxy } from '../harness/tcp-proxy.ts'
import { allEvicted } from '../harness/tiers.ts'

type BucketServer = Awaited<ReturnType<typeof startBucketServer>>

/** SeaweedFS as the bucket of a soak, behind a link that is cut now and then. */
export class SoakedTier {
  readonly #server: BucketServer
  readonly #link: TcpProxy
  readonly #chance: Chance
  readonly #tell: (line: string) => void
  readonly #ending = new AbortController()
  #outages = Promise.resolve()

  static async start(seed: number, tell: (line: string) => void): Promise<SoakedTier> {
    const server = await startBucketServer()
    return new SoakedTier(server, await TcpProxy.to(server.port), new Chance(seed), tell)
  }

  private constructor(server: BucketServer, link: TcpProxy, chance: Chance, tell: (line: string) => void) {
    this.#server = server
    this.#link = link
    this.#chance = chance
    this.#tell = tell
  }

  readonly prepare = async ({ storage }: Cluster): Promise<void> => {
    const args = this.#server.tierArgs('soak', `http://localhost:${this.#link.port}`)
    for (const node of storage) node.ownArgs = [...node.ownArgs, ...args]
  }

  beginOutages(): void {
    this.#outages = this.#cutAgainAndAgain().catch(() => this.#link.heal())
  }

  async #cutAgainAndAgain(): Promise<never> {
    const { signal } = this.#ending
    for (;;) {
      await pause(this.#chance.between(10_000, 40_000), null, { signal })
      this.#tell('the bucket is cut off')
      if (this.#chance.happens(0.5)) this.#link.refuse()
      else this.#link.silence({ there: true, back: false })
      await pause(this.#chance.between(1_000, 10_000), null, { signal })
      this.#link.heal()
    }
  }

  endOutages(): Promise<void> {
    this.#ending.abort()
    return this.#outages
  }

  /** Waits until the leaders have evicted everything, so that all records are then read from the bucket. */
  async verdicts(cluster: Cluster, topic: string): Promise<string[]> {
    const kept = await allEvicted(cluster, topic).then(
      () => [],
      (error: Error) => [error.message],
    )
    return [
      ...kept,
      ...cluster.storage.flatMap(node => node.logged('tier.lost')).map(line => JSON.stringify(line)),
    ]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.endOutages()
    this.#link.close()
    await this.#server[Symbol.asyncDispose]()
  }
}
