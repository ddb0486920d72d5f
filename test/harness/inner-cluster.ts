import { Gate } from '../../src/testing/gate.ts'
import { Nodes } from '../../src/testing/nodes.ts'
import { saslFlags, secure } from '../../src/testing/secure.ts'
import type { SecurityOptions } from '../../src/testing/types.ts'
import { dmq } from './cli.ts'
import { type Answer, ask } from './http.ts'
import { fence, type Reachable } from './kafka-cluster.ts'
import { keepLog } from './kept-logs.ts'
import { TIMEOUT_FACTOR } from './timeouts.ts'

const TIMEOUTS = { 'timeout-factor': TIMEOUT_FACTOR }
/** No session of an inner cluster ends. A broker that a test registers by hand sends no heartbeats, and must stay ONLINE all the same. */
const PATIENT = { ...TIMEOUTS, 'session-timeout-ms': '600000' }

type InnerOptions = {
  readonly rackOf?: (brokerId: number) => string
  readonly lacksBucket?: boolean
  /** Of `metadata.version`; left out: the highest. */
  readonly level?: number | undefined
  /** With it, Kafka's clients authenticate as one of these users. */
  readonly security?: SecurityOptions | undefined
  /** Sees the requests of Kafka's clients, and may change their outcome. */
  readonly gate?: Gate
}

/** The nodes of a cluster in this thread, on disks in memory: for tests that need no process. They start in a tenth of the time. */
export class InnerCluster implements Reachable {
  /** To kill and start nodes, and to let time leap. */
  readonly nodes: Nodes
  readonly storage: Reachable['storage']
  /** The latest version of the metadata that an answer has told. No broker may have it yet. */
  #answered = 0

  /** `flags`: options of all storage nodes, which have the ids 1, 2, … */
  static async start(
    brokers = 1,
    flags: Readonly<Record<string, string>> = {},
    { security, gate = new Gate(), level, ...more }: InnerOptions = {},
  ): Promise<InnerCluster> {
    const layout = {
      brokers,
      controllers: 1,
      flags: { ...TIMEOUTS, ...flags, ...saslFlags(security) },
      ...more,
    }
    const controllerFlags = { ...PATIENT, ...(level && { 'first-metadata-version': `${level}` }) }
    const nodes = await Nodes.start({ ...layout, controllerFlags }, gate)
    const { body } = await ask('GET', `${nodes.controllerUrl}/api/v1/metadata/brokers`)
    const storage = body.brokers.map(({ brokerId: id, host, port }: any) => ({
      entry: { id, host, port },
      url: `http://${host}:${port}`,
    }))
    if (security !== undefined) await nodes.reached(await secure(nodes.controllerUrls, nodes.key, security))
    return new InnerCluster(nodes, storage)
  }

  private constructor(nodes: Nodes, storage: Reachable['storage']) {
    this.nodes = nodes
    this.storage = storage
  }

  get url(): string {
    return this.nodes.controllerUrl
  }

  get kafkaPorts(): number[] {
    return this.nodes.addresses.map(address => Number(address.split(':')[1]))
  }

  /** Resolves when every broker has all changes that one of them has, or that {@link write} has made. */
  caughtUp(): Promise<void> {
    return this.nodes.reached(Math.max(this.nodes.image.version, this.#answered))
  }

  async write(method: string, path: string, body?: unknown): Promise<Answer> {
    const answer = await ask(method, `${this.url}/api/v1/metadata${path}`, body)
    if (method !== 'GET' && Object.hasOwn(answer.body ?? {}, 'version'))
      this.#answered = Math.max(this.#answered, answer.body.version)
    return answer
  }

  read(path: string): Promise<Answer> {
    return this.write('GET', path)
  }

  /** Kills a broker at once. Resolves when it is fenced. */
  kill(brokerId: number): Promise<void> {
    this.nodes.kill(brokerId)
    return fence(this, brokerId)
  }

  /** Runs a command of the CLI; returns what it prints. */
  dmq(...args: string[]): Promise<string> {
    return dmq([this.url], ...args)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    keepLog('inner cluster', `${this.nodes.logs.all.join('\n')}\n`)
    await this.nodes.stop()
  }
}
