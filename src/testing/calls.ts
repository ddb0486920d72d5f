import { advance } from './advance.ts'
import { ClusterCalls } from './cluster-calls.ts'
import { Gate } from './gate.ts'
import { Nodes } from './nodes.ts'
import { Progress } from './progress.ts'
import { Queues } from './queues.ts'
import { reachOf } from './reach.ts'
import { restore } from './restore.ts'
import { saslFlags, secure } from './secure.ts'
import { settingsOf } from './settings.ts'
import { decodedRecords } from './stored-records.ts'
import { ThreadObserver } from './thread-observer.ts'
import { Topics } from './topics.ts'
import type {
  AdvanceOptions,
  ApiName,
  ClusterOptions,
  Failure,
  NewRecord,
  RecordsQuery,
  ResetOptions,
  StoredRecord,
  TopicOptions,
} from './types.ts'

/** Clients that have just disconnected may seem to be there for this long. */
const LEAVING_MS = 50

/** Methods that a test may call on its cluster. The calls come from another thread, with values that can be copied. */
export class Calls extends ClusterCalls {
  readonly #gate: Gate
  readonly #nodes: Nodes
  readonly #topics: Topics
  protected readonly progress: Progress
  protected readonly queues: Queues
  /** Configs of all brokers, and the topics and queues that the cluster began with. */
  readonly #first: Required<Pick<ClusterOptions, 'config' | 'topics' | 'queues'>>

  static async start(options: ClusterOptions): Promise<Calls> {
    const { brokers = 1, controllers = 1, topics = {}, queues = {}, config = {}, security } = options
    const gate = new Gate()
    const { flags, shared } = settingsOf(config)
    const nodes = await Nodes.start(
      { brokers, controllers, flags: { ...saslFlags(security), ...flags }, reach: reachOf(options) },
      gate,
    )
    const calls = new Calls(gate, nodes, { config: shared, topics, queues })
    try {
      await calls.#topics.configure(shared)
      if (options.from !== undefined) {
        await restore(options.from, nodes.controllerUrls)
        await nodes.reached(nodes.image.version)
      }
      if (security !== undefined)
        await nodes.reached(await secure(nodes.controllerUrls, nodes.key, security, queues))
      await calls.createFirst(calls.#first)
      return calls
    } catch (error) {
      await calls.stop()
      throw error
    }
  }

  private constructor(
    gate: Gate,
    nodes: Nodes,
    first: Required<Pick<ClusterOptions, 'config' | 'topics' | 'queues'>>,
  ) {
    super()
    this.#first = first
    this.#gate = gate
    this.#nodes = nodes
    this.#topics = new Topics(nodes)
    this.progress = new Progress(new ThreadObserver(nodes, gate.fetches))
    this.queues = new Queues({
      nodes,
      key: nodes.key,
      now: nodes.expiryClock.epoch,
      records: (topic, query) => this.records(topic, query),
    })
  }

  restUrl = () => this.#nodes.controllerUrls.join()

  storageUrls = () => this.#nodes.storageUrls

  logs = () => this.#nodes.logs.all

  addresses = () => this.#nodes.addresses

  createTopic(name: string, spec: TopicOptions): Promise<void> {
    return this.#topics.create(name, spec)
  }

  deleteTopic = (name: string) => this.#topics.delete(name)

  produce = (topic: string, records: readonly NewRecord[]) => this.#topics.produce(topic, records)

  async records(topic: string, query: RecordsQuery): Promise<StoredRecord[]> {
    const records = await this.#topics.records(topic, query)
    return query.decode
      ? this.#nodes.atRegistry(registry => decodedRecords(registry, topic, records))
      : records
  }

  leader = (topic: string, partition: number) => this.#topics.leader(topic, partition)

  controller = () => this.#nodes.atController(({ nodeId }) => nodeId)

  kill = (nodeId: number) => this.#nodes.kill(nodeId)

  startNode = (nodeId: number) => this.#nodes.start(nodeId)

  pause = (nodeId: number) => this.#nodes.pause(nodeId)

  resume = (nodeId: number) => this.#nodes.resume(nodeId)

  slow = (brokerId: number, ms: number) => this.#gate.slow(brokerId, ms)

  fail = (api: ApiName, how: Failure) => this.#gate.fail(api, how)

  cut = (brokers: readonly number[]) => this.#gate.note(this.#nodes.cut(brokers))

  failBucket = () => {
    const { bucket } = this.#nodes
    bucket.isDown = true
    return this.#gate.note(() => {
      bucket.isDown = false
    })
  }

  hits = (fault: number) => this.#gate.hits(fault)

  heal = (fault: number) => this.#gate.heal(fault)

  requests = (api?: ApiName) => this.#gate.seen(api)

  advance = (ms: number, options: AdvanceOptions) =>
    advance(this.#nodes, ms, options, memberId => this.#gate.hasMember(memberId))

  async reset({ keepTopics = false }: ResetOptions): Promise<void> {
    this.#heal()
    await this.#nodes.startKilled()
    await this.#nodes.allActive()
    await this.#topics.deleteAll()
    await this.#topics.deleteQuotas()
    if (this.#nodes.image.cluster.ownConfigs?.length) await this.queues.deleteConfigs()
    await this.#topics.configure(this.#first.config)
    if (keepTopics) await this.createFirst(this.#first)
  }

  #heal(): void {
    this.#gate.reset()
    this.#nodes.expiryClock.reset()
    this.#nodes.resumeAll()
  }

  /** Stops the cluster. Returns the client ids of the clients that are still connected. */
  async stop(): Promise<readonly string[]> {
    this.#heal()
    const connected = await this.#gate.left(LEAVING_MS)
    this.queues.close()
    await this.#nodes.stop()
    return connected
  }
}
