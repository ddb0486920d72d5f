import type { Chance } from '../../harness/chance.ts'
import { CLONE_OFFSET } from '../brokers/addresses.ts'
import type { BrokerMachine } from '../brokers/broker-machine.ts'
import { BrokerWorld, type WorldObserver } from '../brokers/world.ts'
import { Cluster, type ClusterObserver } from '../cluster/cluster.ts'
import type { Machine } from '../cluster/machine.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { ProcessLife } from '../world/process-life.ts'
import { hearing } from './hearing.ts'

type Parts = {
  readonly original: BrokerWorld
  readonly chance: Chance
  readonly servedOtherCluster: WorldObserver['servedOtherCluster']
  readonly topicDeleted: () => void
}

const FAULT_EVERY_MS = 1_500
const DOWN_MS = 1_000
const CHANGE_EVERY_MS = 700
const REQUEST_MS = 2_000
const TOPICS = '/api/v1/metadata/topics'

/**
 * A snapshot of all volumes of a running cluster, started at other addresses with the same key. Some storage nodes are left
 * out, so its metadata keeps the addresses of their originals. Its operator creates and deletes topics, and its nodes crash.
 */
export class Clone {
  readonly #parts: Parts
  readonly #cluster: Cluster
  readonly #world: BrokerWorld
  readonly #brokers: readonly BrokerMachine[]
  readonly #operator = { nodeId: 2 * CLONE_OFFSET - 1, life: new ProcessLife() }
  #topics = 0

  constructor(parts: Parts) {
    const { original, chance, servedOtherCluster } = parts
    const { plan, timeline } = original.cluster
    this.#parts = parts
    const observer = hearing<ClusterObserver>({
      opened: process => this.#world.opened(process),
      changed: (process, leadership) => this.#world.desk(process)?.changed(leadership),
      gaveUp: (process: MetadataProcess) => this.#restartVoter(process.machine),
    })
    this.#cluster = new Cluster(plan, timeline, chance.fork(), observer)
    this.#cluster.copyFrom(original.cluster)

    const worldObserver = hearing<WorldObserver>({
      replicas: hearing({}),
      controller: hearing({}),
      replication: () => hearing({}),
      brokers: () => hearing({}),
      diskFailed: machine => this.#restartBroker(machine),
      servedOtherCluster,
    })
    this.#world = new BrokerWorld(this.#cluster, original.plan, chance.fork(), worldObserver, original)
    this.#brokers = chance.shuffled(this.#world.machines).slice(chance.between(0, 2))
    for (const machine of this.#brokers) machine.copyFrom(original.machine(machine.id).snapshot())
  }

  start(): void {
    for (const machine of this.#cluster.machines) this.#restartVoter(machine)
    for (const machine of this.#brokers) this.#restartBroker(machine)
    this.#every(FAULT_EVERY_MS, () => this.#crashOne())
    // The first changes wait, so that its brokers have partitions to copy.
    this.#after(this.#parts.chance.pick([0, 5_000]), () =>
      this.#every(CHANGE_EVERY_MS, () => void this.#change()),
    )
  }

  #crashOne(): void {
    const { chance } = this.#parts
    if (chance.happens(0.5)) this.#restartVoter(chance.pick(this.#cluster.machines))
    else this.#restartBroker(chance.pick(this.#brokers))
  }

  #restartVoter(machine: Machine): void {
    this.#cluster.kill(machine)
    this.#after(DOWN_MS, () => this.#cluster.start(machine))
  }

  #restartBroker(machine: BrokerMachine): void {
    this.#world.kill(machine)
    this.#after(DOWN_MS, () => this.#world.start(machine))
  }

  async #change(): Promise<void> {
    const { chance, topicDeleted } = this.#parts
    const desk = this.#world.controller
    if (desk === null) return
    const names = desk.process.node!.metadata.image.topicNames
    const request =
      names.length > 0 && chance.happens(0.4)
        ? { method: 'DELETE', path: `${TOPICS}/${chance.pick(names)}` }
        : {
            method: 'POST',
            path: TOPICS,
            body: { topicName: `drill-${++this.#topics}`, numPartitions: 2, replicationFactor: 2 },
          }
    const answer = await this.#world.wire
      .call(this.#operator, desk.nodeId, request, REQUEST_MS)
      .catch(() => null)
    if (request.method === 'DELETE' && answer !== null && answer.status < 300) topicDeleted()
  }

  #after(meanMs: number, run: () => void): void {
    this.#cluster.timeline.after(meanMs === 0 ? 0 : this.#parts.chance.exponential(meanMs), run)
  }

  #every(meanMs: number, run: () => void): void {
    this.#after(meanMs, () => {
      run()
      this.#every(meanMs, run)
    })
  }
}
