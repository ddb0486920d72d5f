import { setTimeout as pause } from 'node:timers/promises'
import { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { allInSync, leaderOf, PARTITIONS, partitionsOf } from './partitions.ts'

export type StrikeOptions = {
  /** The run ends after this many faults. */
  readonly faultsMax: number
  readonly seed: number
  readonly tell: (line: string) => void
}

/** Target of the faults: a cluster, and in it the leaders and partitions of a topic. */
type Target = { readonly cluster: Cluster; readonly topic: string }
type Fault = { readonly name: string; run(target: Target, chance: Chance): Promise<void> }

/** The shortest and the longest fault. Sessions end after 6 s: some outlast them. */
const FAULT_MS = [500, 12_000] as const

/** Faults of storage nodes and controllers. All replicas are in sync before each. */
export const FAULTS: readonly Fault[] = [
  {
    name: 'kill -9 of a storage node',
    run: ({ cluster }, chance) => killed([chance.pick(cluster.storage)], chance),
  },
  {
    name: 'kill -9 of a leader, back at once',
    async run({ cluster, topic }, chance) {
      const node = await leaderOf(cluster, topic, chance.between(0, PARTITIONS - 1))
      await node.end('SIGKILL')
      node.start()
    },
  },
  {
    name: 'kill -9 of all storage nodes',
    run: ({ cluster }, chance) => killed(cluster.storage, chance),
  },
  {
    name: 'kill -9 of all nodes',
    run: ({ cluster }, chance) => killed(cluster.all, chance),
  },
  {
    name: 'kill -9 of all storage nodes, of which one loses its disk',
    async run({ cluster }, chance) {
      await Promise.all(cluster.storage.map(node => node.end('SIGKILL')))
      chance.pick(cluster.storage).wipe()
      for (const node of cluster.storage) node.start()
    },
  },
  {
    name: 'kill -9 of the controller',
    run: async ({ cluster }, chance) => killed([await cluster.controller()], chance),
  },
  {
    name: 'kill -9 of the controller and of a storage node',
    run: async ({ cluster }, chance) =>
      killed([await cluster.controller(), chance.pick(cluster.storage)], chance),
  },
  {
    name: 'stop and start of a storage node',
    async run({ cluster }, chance) {
      const node = chance.pick(cluster.storage)
      await node.end('SIGTERM')
      await pause(chance.between(...FAULT_MS))
      node.start()
    },
  },
  {
    name: 'a leader stands still',
    run: async ({ cluster, topic }, chance) => stoodStill(await leaderOf(cluster, topic, 0), chance),
  },
  {
    name: 'the controller stands still',
    run: async ({ cluster }, chance) => stoodStill(await cluster.controller(), chance),
  },
  {
    name: 'a leader has no network',
    run: async ({ cluster, topic }, chance) =>
      cutOff(await leaderOf(cluster, topic, chance.between(0, PARTITIONS - 1)), chance),
  },
  {
    name: 'the controller has no network',
    run: async ({ cluster }, chance) => cutOff(await cluster.controller(), chance),
  },
  {
    name: 'the topic gets another partition, and a storage node is killed meanwhile',
    async run({ cluster, topic }, chance) {
      const numPartitions = (await partitionsOf(cluster, topic)).length + 1
      const adding = cluster.write('POST', `/topics/${topic}/partitions`, { numPartitions })
      await killed([chance.pick(cluster.storage)], chance)
      await adding
    },
  },
  {
    name: 'partitions move, and a leader is killed meanwhile',
    async run({ cluster, topic }, chance) {
      const moves = (await partitionsOf(cluster, topic)).map(({ id, replicas }) => {
        const other = cluster.storage.find(({ entry }) => !replicas.includes(entry.id))!.entry.id
        return { topic, partition: id, replicas: [...replicas.slice(1), other] }
      })
      await cluster.write('POST', '/reassignments', moves)
      await killed([await leaderOf(cluster, topic, chance.between(0, PARTITIONS - 1))], chance)
    },
  },
  {
    name: 'a storage node is drained, and comes back',
    async run({ cluster }, chance) {
      const path = `/brokers/${chance.pick(cluster.storage).entry.id}/drain`
      await cluster.write('POST', path)
      await pause(chance.between(...FAULT_MS))
      await cluster.write('DELETE', path)
    },
  },
  {
    name: 'a storage node is decommissioned, removed, and comes back empty',
    async run({ cluster }, chance) {
      const node = chance.pick(cluster.storage)
      const path = `/brokers/${node.entry.id}`
      await cluster.write('POST', `${path}/decommission`)
      await until('it has no replicas left', async () => (await cluster.read(path)).body.replicas === 0)
      await node.end('SIGTERM')
      await cluster.write('DELETE', path)
      node.wipe()
      node.start()
    },
  },
]

async function killed(nodes: readonly NodeProcess[], chance: Chance): Promise<void> {
  await Promise.all(nodes.map(node => node.end('SIGKILL')))
  await pause(chance.between(...FAULT_MS))
  for (const node of nodes) node.start()
}

async function cutOff(node: NodeProcess, chance: Chance): Promise<void> {
  node.tell('cut')
  await pause(chance.between(...FAULT_MS))
  node.tell('heal')
}

async function stoodStill(node: NodeProcess, chance: Chance): Promise<void> {
  node.pause()
  await pause(chance.between(...FAULT_MS))
  node.wake()
}

/** Runs one fault after the other. `goOn` waits after each until the work of the run has gone on. Returns how often each was done. */
export async function strike(
  target: Target,
  goOn: () => Promise<unknown>,
  { faultsMax, seed, tell }: StrikeOptions,
): Promise<Record<string, number>> {
  const chance = new Chance(seed)
  const done = new Map<string, number>()
  let left: Fault[] = []

  for (let count = 0; count < faultsMax; count++) {
    // Every fault comes once before one comes again.
    if (left.length === 0) left = [...FAULTS]
    const [fault] = left.splice(chance.between(0, left.length - 1), 1) as [Fault]
    tell(fault.name)
    await fault.run(target, chance)
    done.set(fault.name, (done.get(fault.name) ?? 0) + 1)
    await allInSync(target.cluster)
    await goOn()
  }

  return Object.fromEntries([...done].sort())
}
