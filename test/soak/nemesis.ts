import { setTimeout as pause } from 'node:timers/promises'
import type { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'

/** One thing that goes wrong for a while. It is undone before `run` returns. */
type Fault = { readonly name: string; run(cluster: Cluster, chance: Chance): Promise<void> }

const LONG_MS = [500, 4_000] as const
const SHORT_MS = [50, 800] as const

/** Everything that a machine room does to processes and links. Each fault strikes one node or link, except the kill of all nodes. */
const FAULTS: readonly Fault[] = [
  {
    name: 'kill -9 of a node',
    async run(cluster, chance) {
      const node = chance.pick(cluster.metadata)
      await node.end('SIGKILL')
      await pause(chance.between(...LONG_MS))
      node.start()
    },
  },
  {
    name: 'kill -9 of the controller',
    async run(cluster, chance) {
      const node = (await controllerOf(cluster)) ?? chance.pick(cluster.metadata)
      await node.end('SIGKILL')
      await pause(chance.between(...LONG_MS))
      node.start()
    },
  },
  {
    name: 'stop and start of a node',
    async run(cluster, chance) {
      const node = chance.pick(cluster.metadata)
      await node.end('SIGTERM')
      await pause(chance.between(...SHORT_MS))
      node.start()
    },
  },
  {
    name: 'the controller stands still',
    async run(cluster, chance) {
      const node = (await controllerOf(cluster)) ?? chance.pick(cluster.metadata)
      node.pause()
      await pause(chance.between(...LONG_MS))
      node.wake()
    },
  },
  {
    name: 'kill -9 of all nodes',
    async run(cluster, chance) {
      await Promise.all(cluster.metadata.map(node => node.end('SIGKILL')))
      await pause(chance.between(...SHORT_MS))
      for (const node of cluster.metadata) node.start()
    },
  },
  {
    name: 'a node cut off by silence',
    async run(cluster, chance) {
      isolate(cluster, chance.pick(idsOf(cluster)), (from, to) => cluster.links.silence(from, to))
      await pause(chance.between(...LONG_MS))
      cluster.links.heal()
    },
  },
  {
    name: 'a node cut off by broken connections',
    async run(cluster, chance) {
      isolate(cluster, chance.pick(idsOf(cluster)), (from, to) => cluster.links.refuse(from, to))
      await pause(chance.between(...LONG_MS))
      cluster.links.heal()
    },
  },
  {
    name: 'a node that is heard by nobody, and hears all',
    async run(cluster, chance) {
      const deaf = chance.pick(idsOf(cluster))
      for (const id of idsOf(cluster)) {
        cluster.links.silence(deaf, id, { there: false, back: true })
        cluster.links.silence(id, deaf, { there: true, back: false })
      }
      await pause(chance.between(...LONG_MS))
      cluster.links.heal()
    },
  },
  {
    name: 'one link cut, both ends alive',
    async run(cluster, chance) {
      const from = chance.pick(idsOf(cluster))
      const to = chance.pick(idsOf(cluster).filter(id => id !== from))
      cluster.links.silence(from, to)
      cluster.links.silence(to, from)
      await pause(chance.between(...LONG_MS))
      cluster.links.heal()
    },
  },
]

/** Runs one fault after the other until `over`, each when the nodes serve again. Tells each fault, and counts in `done` how often it came. */
export async function nemesis(
  cluster: Cluster,
  chance: Chance,
  over: () => boolean,
  tell: (what: string) => void,
  done: Map<string, number>,
): Promise<void> {
  let left: Fault[] = []
  while (!over()) {
    // Each fault comes once before any comes again.
    if (left.length === 0) left = [...FAULTS]
    const [fault] = left.splice(chance.between(0, left.length - 1), 1) as [Fault]
    tell(fault.name)
    await fault.run(cluster, chance)
    done.set(fault.name, (done.get(fault.name) ?? 0) + 1)
    // The next fault waits until the nodes serve. On a slow machine they start more slowly, and must not be struck more often because of that.
    await cluster.ready()
    await pause(chance.between(200, 1_500))
  }
}

function idsOf({ metadata }: Cluster): number[] {
  return metadata.map(({ entry }) => entry.id)
}

function isolate(cluster: Cluster, one: number, cut: (from: number, to: number) => void): void {
  for (const id of idsOf(cluster)) {
    cut(one, id)
    cut(id, one)
  }
}

async function controllerOf({ metadata: nodes }: Cluster): Promise<NodeProcess | null> {
  for (const node of nodes) {
    try {
      const signal = AbortSignal.timeout(300)
      const response = await fetch(`${node.url}/api/v1/metadata/controller`, { signal })
      const { nodeState } = (await response.json()) as { nodeState?: string }
      if (nodeState === 'LEADER') return node
    } catch {
      // A node that does not answer is not the controller.
    }
  }
  return null
}
