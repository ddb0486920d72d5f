import assert from 'node:assert/strict'
import { join } from 'node:path'
import { RECORDS_ARE_HELD, TOPICS_HAVE_TIERS } from '../../../src/shared/metadata/features.ts'
import { runCommand } from '../../harness/cli.ts'
import { Cluster } from '../../harness/cluster.ts'
import { ask, readFrom } from '../../harness/http.ts'
import type { NodeProcess } from '../../harness/node-process.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLUSTER_KEY, main } from '../../harness/program.ts'
import { until } from '../../harness/until.ts'

/** A program, the level of the data that it works on, and how far its date is from the real one. */
export type Release = { readonly program: string; readonly level: number; readonly shiftMs: number }

/** One kind of thing that releases store. */
export type Subject = {
  readonly name: string
  /** The level of the first release that stores it. */
  readonly since: number
  /** True: it has a queue, which rests until the level is raised. */
  readonly rests?: true
  /** The level of the last release that could store it. Left out: this one can, by `write`. */
  readonly upTo?: number
  write?(scene: Scene): Promise<void>
  /** Changes nothing. Later releases may add fields to what it returns. */
  read(scene: Scene): Promise<unknown>
  /** Leaves out, of what any release has read, that which the changelog says has changed. */
  comparable?(read: any): unknown
  /** In the place of `read` for a restored backup, if the restore itself changes something. */
  readRestored?(scene: Scene): Promise<unknown>
  /** Shows that what is stored still works. It may change anything of its own. */
  use?(scene: Scene): Promise<void>
}

export function resting(subject: Subject): Subject {
  return { ...subject, rests: true }
}

export function environmentOf({ program, shiftMs }: Release): NodeJS.ProcessEnv {
  return {
    NODE_OPTIONS: `--import=${import.meta.resolve('./shifted-clock.mjs')}`,
    DMQ_TEST_CLOCK_SHIFT_MS: `${shiftMs}`,
    ...(program !== main && { DMQ_COMPILED: '0' }),
  }
}

/** A metadata node and a storage node without authentication. Their bucket and their backups lie in their home too. */
export class Scene {
  readonly cluster: Cluster
  readonly release: Release
  readonly kafkaPort: number
  readonly metadata: NodeProcess
  readonly storage: NodeProcess

  static async prepare(release: Release): Promise<Scene> {
    const [kafkaPort] = await freePorts(1)
    return new Scene(await Cluster.prepare({ metadata: 1, storage: 1 }), release, kafkaPort!)
  }

  private constructor(cluster: Cluster, release: Release, kafkaPort: number) {
    this.cluster = cluster
    this.release = release
    this.kafkaPort = kafkaPort
    this.metadata = cluster.metadata[0]!
    this.storage = cluster.storage[0]!
    for (const node of cluster.all) node.env = environmentOf(release)
    // So the log has a snapshot, and entries behind it.
    this.metadata.ownArgs = ['--snapshot-bytes', '4096']
    const kafka = ['--kafka-port', `${kafkaPort}`, '--group-initial-rebalance-delay-ms', '0']
    this.storage.ownArgs = [
      ...(release.level >= RECORDS_ARE_HELD ? kafka : []),
      ...(release.level >= TOPICS_HAVE_TIERS ? ['--tier-dir', this.path('bucket')] : []),
    ]
  }

  /** The date of the nodes. */
  get now(): number {
    return Date.now() + this.release.shiftMs
  }

  path(name: string): string {
    return join(this.cluster.home, name)
  }

  async start(...nodes: NodeProcess[]): Promise<void> {
    for (const node of nodes) node.start(this.release.program)
    await this.cluster.ready()
  }

  async dmq(...args: string[]): Promise<string> {
    const { program } = this.release
    const env = { ...environmentOf(this.release), CLUSTER_KEY, DMQ_BOOTSTRAP: this.metadata.url }
    const { code, out, err } = await runCommand(args, { env, program })
    assert.equal(code, 0, `dmq ${args.join(' ')}: ${out}${err}`)
    return out
  }

  get(path: string): Promise<any> {
    return readFrom(this.metadata, `/api/v1/metadata${path}`)
  }

  /** Asks the storage node, and again while it is not ready for that. */
  async atStorage(method: string, path: string, request?: unknown): Promise<any> {
    const { status, body } = await until(`${method} ${path} is answered`, async () => {
      const answer = await ask(method, `${this.storage.url}${path}`, request)
      return answer.status !== 503 && answer
    })
    assert.equal(status, 200, JSON.stringify(body))
    return body
  }

  /** The hash shows that the log replays to the same metadata. */
  async metadataState(): Promise<unknown> {
    await this.get('/cluster?consistency=linearizable')
    const { version, stateHash } = await this.get('/sync/status')
    return { version, stateHash }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]()
  }
}

export function isStoredAt(level: number, { since, upTo = level }: Subject): boolean {
  return since <= level && level <= upTo
}
