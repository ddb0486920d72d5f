import { Gate } from '../src/testing/gate.ts'
import { Nodes } from '../src/testing/nodes.ts'
import { saslFlags, secure } from '../src/testing/secure.ts'
import type { SecurityOptions } from '../src/testing/types.ts'
import { dmq } from './cli.ts'
import { type Answer, ask } from './http.ts'
import type { Reachable } from './kafka-cluster.ts'

/** No broker of an inner cluster fails. One that a test registers by hand sends no heartbeats, and must stay ONLINE all the same. */
const PATIENT = { 'session-timeout-ms': '600000' }
const MORTAL = { 'session-timeout-ms': '3000' }

type InnerOptions = {
  readonly rackOf?: (brokerId: number) => string
  readonly lacksBucket?: boolean
  /** With it, Kafka's clients authenticate as one of these users. */
  readonly security?: SecurityOptions | undefined
  /** Sees the requests of Kafka's clients, and may change their outcome. */
  readonly gate?: Gate
  /** Set when the test kills brokers: they are then fenced within seconds. */
  readonly isMortal?: boolean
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
    { security, gate = new Gate(), isMortal = false, ...more }: InnerOptions = {},
  ): Promise<InnerCluster> {
    const layout = { brokers, controllers: 1, flags: { ...flags, ...saslFlags(security) }, ...more }
    const nodes = await Nodes.start({ ...layout, controllerFlags: isMortal ? MORTAL : PATIENT }, gate)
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

  /** Runs a command of the CLI; returns what it prints. */
  dmq(...args: string[]): Promise<string> {
    return dmq([this.url], ...args)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.nodes.stop()
  }
}
