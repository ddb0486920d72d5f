import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { withThreads } from '../../src/server/heap-flags.ts'
import { Cluster } from '../../test/harness/cluster.ts'
import type { Hosts } from '../../test/harness/hosts.ts'
import { type Answer, ask } from '../../test/harness/http.ts'
import type { NodeProcess } from '../../test/harness/node-process.ts'
import { freePorts } from '../../test/harness/ports.ts'
import { CLUSTER_KEY } from '../../test/harness/program.ts'
import { ForeignServer, type Listening } from '../../test/harness/server-process.ts'
import { until } from '../../test/harness/until.ts'

const LOOPBACK = '127.0.0.1'
/** A server that stands still must not hold up a measurement. */
const ANSWER_MS = 5_000

/** `login`: a user and its password, with a colon between them. */
export function request(method: string, url: string, body?: unknown, login = ''): Promise<Answer> {
  return ask(method, url, body, login === '' ? {} : { authorization: `Basic ${btoa(login)}` }, ANSWER_MS)
}

/** Ways to ask the servers of a group. They differ between DMQ and etcd. */
type Ways = { readonly leads: (url: string) => Promise<boolean>; readonly readyPath: string }

/** A running group of servers under measurement. */
export class Group {
  readonly name: string
  readonly members: readonly Listening[]
  readonly #ways: Ways

  constructor(name: string, members: readonly Listening[], ways: Ways) {
    this.name = name
    this.members = members
    this.#ways = ways
  }

  leader(): Promise<Listening> {
    return until(`a leader of ${this.name}`, async () => {
      for (const member of this.members) if (await this.#ways.leads(member.url)) return member
      return null
    })
  }

  /** Tells whether the member serves, as a leader or with one. */
  async isReady({ url }: Listening): Promise<boolean> {
    return (await request('GET', `${url}${this.#ways.readyPath}`)).status === 200
  }

  /** Ends all members. */
  async stop(): Promise<void> {
    await Promise.all(this.members.map(member => member.end(LAST_SIGNAL)))
  }
}

const PROFILE = process.env.DMQ_BENCH_PROFILE
export const PROFILE_FLAGS = PROFILE === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${PROFILE}`]
/** Ends a server after its measurement. With a profile to write it is asked to end by itself: a killed process writes none. */
export const LAST_SIGNAL = PROFILE === undefined ? 'SIGKILL' : 'SIGTERM'

type DmqOptions = {
  readonly storage?: number
  /** Arguments of the first, second, … storage node. */
  readonly argsOf?: (index: number) => readonly string[]
  readonly hosts?: Hosts | null
  /** Path of the `dmq` to run. Left out: that of this tree. */
  readonly release?: string | undefined
  /** For a machine that is busy with other work: a node that gets no core for seconds is not taken for dead. */
  readonly isPatient?: boolean
}

/** Starts DMQ with its default settings and its data in `folder`. Its group is that of three metadata nodes. */
export async function startDmq(
  folder: string,
  { storage = 0, argsOf = () => [], hosts = null, release, isPatient = false }: DmqOptions = {},
): Promise<{ readonly group: Group; readonly storage: readonly NodeProcess[] }> {
  // Brokers without a process behind them must not be fenced in the middle of a measurement.
  const args = storage > 0 ? [] : ['--session-timeout-ms', '3600000']
  const place = { home: folder, host: LOOPBACK, hosts }
  const cluster = await Cluster.prepare({
    metadata: 3,
    storage,
    args,
    hasDefaultTimeouts: !isPatient,
    ...place,
  })
  for (const [i, node] of cluster.storage.entries()) node.ownArgs = argsOf(i)
  for (const node of cluster.all) {
    node.runtime = [...node.runtime, ...PROFILE_FLAGS]
    node.env = withThreads({ ...process.env, CLUSTER_KEY, LOG_LEVEL: 'warn' })
  }
  await cluster.startAll(release)

  const leads = async (url: string): Promise<boolean> => {
    const { status, body } = await request('GET', `${url}/api/v1/metadata/controller`)
    return status === 200 && body.nodeState === 'LEADER'
  }
  const group = new Group('DMQ', cluster.metadata, { leads, readyPath: '/health/ready' })
  return { group, storage: cluster.storage }
}

/** Creates topics `bench-0` to `bench-<count - 1>` on a registered broker that has no process. */
export async function createTopics(group: Group, count: number): Promise<void> {
  const base = `${(await group.leader()).url}/api/v1/metadata`
  await until('a broker', async () => {
    const { status } = await request('POST', `${base}/brokers`, { brokerId: 1, host: LOOPBACK, port: 1 })
    return status === 201 ? true : null
  })
  for (let i = 0; i < count; i++) {
    const { status } = await request('POST', `${base}/topics`, {
      topicName: `bench-${i}`,
      numPartitions: 1,
      replicationFactor: 1,
    })
    if (status !== 201) throw new Error(`topic bench-${i}: ${status}`)
  }
}

/** Starts three etcd nodes with their defaults (sync on). Resolves with null if etcd is not installed. */
export async function startEtcd(folder: string, hosts: Hosts | null = null): Promise<Group | null> {
  if (spawnSync('etcd', ['--version']).error !== undefined) return null
  const ports = await freePorts(6)
  const hostOf = (i: number): string => hosts?.addresses[i] ?? LOOPBACK
  const peers = [0, 1, 2].map(i => `n${i}=http://${hostOf(i)}:${ports[i + 3]}`).join(',')
  mkdirSync(folder, { recursive: true })

  const members = [0, 1, 2].map(i => {
    const client = `http://${hostOf(i)}:${ports[i]}`
    const peer = `http://${hostOf(i)}:${ports[i + 3]}`
    const args = [
      '--name',
      `n${i}`,
      '--data-dir',
      join(folder, `n${i}`),
      '--listen-client-urls',
      client,
      '--advertise-client-urls',
      client,
    ]
    args.push(
      '--listen-peer-urls',
      peer,
      '--initial-advertise-peer-urls',
      peer,
      '--initial-cluster',
      peers,
      '--log-level',
      'error',
    )
    const command = hosts?.on(i, ['etcd', ...args]) ?? ['etcd', ...args]
    return new ForeignServer(`etcd ${i}`, { host: hostOf(i), port: ports[i]! }, command, { stdio: 'ignore' })
  })

  const leads = async (url: string): Promise<boolean> => {
    const { status, body } = await request('POST', `${url}/v3/maintenance/status`, {})
    return status === 200 && body.leader !== undefined && body.leader === body.header.member_id
  }
  return new Group('etcd', members, { leads, readyPath: '/health' })
}
