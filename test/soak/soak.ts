import { randomUUID } from 'node:crypto'
import { Chance } from '../harness/chance.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask, readFrom } from '../harness/http.ts'
import { checkLinearizability, type Model } from '../harness/linearizability.ts'
import { until } from '../harness/until.ts'
import { disagreements } from './agreement.ts'
import { nemesis } from './nemesis.ts'
import { client, type Input, type Output, REGISTERS, type Recorded } from './workload.ts'

export type SoakOptions = {
  readonly seconds: number
  /** The run ends earlier after this many faults. */
  readonly faultsMax?: number
  readonly seed: number
  readonly nodes: number
  readonly clients: number
  readonly tell: (line: string) => void
}
export type SoakResult = {
  readonly operations: number
  readonly unknown: number
  readonly faults: ReadonlyMap<string, number>
  /** Everything that is wrong. Empty: nothing is. */
  readonly violations: readonly string[]
}

const REGISTER: Model<number | null, Input, Output> = {
  initial: null,
  step(state, { write }, output) {
    if (write !== null) return { state: write }
    return output === null || output.value === state ? { state } : null
  },
  key: state => String(state),
}

/**
 * Clients write and read registers at all nodes while processes are killed and stopped and links are cut. Afterwards the
 * whole history must be linearizable, and all nodes must agree.
 */
export async function soak({
  seconds,
  faultsMax = Number.POSITIVE_INFINITY,
  seed,
  nodes,
  clients,
  tell,
}: SoakOptions): Promise<SoakResult> {
  const chance = new Chance(seed)
  const args = ['--session-timeout-ms', '3600000', '--snapshot-bytes', '65536', '--log-level', 'warn']
  await using cluster = await Cluster.start({
    metadata: nodes,
    storage: 0,
    args,
    hasLinks: true,
    hasDefaultTimeouts: true,
  })
  await prepare(cluster)

  const end = performance.now() + seconds * 1000
  const faults = new Map<string, number>()
  const struck = (): number => [...faults.values()].reduce((sum, count) => sum + count, 0)
  const over = (): boolean => performance.now() >= end || struck() >= faultsMax
  const values = (function* () {
    for (let value = 1; ; value++) yield value
  })()
  const own = () => new Chance(chance.between(1, 1e9))
  const running = Array.from({ length: clients }, () => client(cluster, own(), values, over))
  const [, ...histories] = await Promise.all([nemesis(cluster, own(), over, tell, faults), ...running])

  cluster.links.heal()
  for (const node of cluster.metadata) if (node.running) node.wake()
  await cluster.ready()

  const history = histories.flat()
  const reads = await lastReads(cluster)
  // The nodes are asked before the history is checked. A long check blocks the proxies, which run in this process: the nodes would not hear each other,
  // and would not serve for a while after it.
  const disagreeing = await disagreements(cluster.metadata)
  const violations = [...verdicts([...history, ...reads]), ...disagreeing]

  return {
    operations: history.length,
    unknown: history.filter(({ output }) => output === null).length,
    faults,
    violations,
  }
}

async function prepare({ metadata: nodes }: Cluster): Promise<void> {
  const made = (path: string, body: object): Promise<boolean> => {
    // A request with an idempotency key can be sent again, even if the first one was done.
    const headers = { prefer: 'forward', 'idempotency-key': randomUUID() }
    return until(
      `POST ${path} ${JSON.stringify(body)} is done`,
      async () =>
        (await ask('POST', `${nodes[0]!.url}/api/v1/metadata${path}`, body, headers)).status === 201,
    )
  }
  await made('/brokers', { brokerId: 7, host: 'localhost', port: 9 })
  for (const topicName of REGISTERS) await made('/topics', { topicName, assignments: [[7]] })
}

function verdicts(history: readonly Recorded[]): string[] {
  return REGISTERS.flatMap(register => {
    const verdict = checkLinearizability(
      REGISTER,
      history.filter(({ input }) => input.register === register),
    )
    return verdict === 'linearizable' ? [] : [`the history of ${register} is ${verdict}`]
  })
}

/** Reads the registers at the end. The values are part of the history: an acknowledged write that is gone shows here. */
async function lastReads({ metadata: nodes }: Cluster): Promise<Recorded[]> {
  const reads: Recorded[] = []
  for (const register of REGISTERS) {
    for (const node of nodes) {
      const calledAt = performance.now()
      const path = `/api/v1/metadata/topics/${register}?consistency=linearizable`
      const value = (await readFrom(node, path)).config['retention.ms']
      const output = { value: value === undefined ? null : Number(value) }
      reads.push({ input: { register, write: null }, output, calledAt, returnedAt: performance.now() })
    }
  }
  return reads
}
