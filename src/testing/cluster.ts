import { audibly } from './audibly.ts'
import type { RemoteCluster } from './clusters.ts'
import { checked } from './shapes.ts'
import type {
  AdvanceOptions,
  ApiName,
  Broker,
  Cluster,
  CommittedOffset,
  DeadLetter,
  Failure,
  Fault,
  NewRecord,
  Node,
  Position,
  QueueOptions,
  RecordsQuery,
  ResetOptions,
  Sasl,
  SecurityOptions,
  SeenRequest,
  StoredRecord,
  TopicOptions,
  UnfinishedJob,
  Within,
} from './types.ts'
import { usersOf } from './users.ts'

/** The test's end of a cluster that runs in another thread. */
export class ClusterHandle implements Cluster {
  readonly brokers: string[]
  readonly restUrl: string
  readonly urls: string[]
  readonly schemaRegistryUrl: string
  readonly #remote: RemoteCluster
  readonly #security: SecurityOptions | undefined
  #stopping: Promise<void> | null = null

  constructor(
    remote: RemoteCluster,
    brokers: readonly string[],
    restUrl: string,
    urls: readonly string[],
    security?: SecurityOptions,
  ) {
    this.#security = security
    this.restUrl = restUrl
    this.urls = [...urls]
    // A metadata node relays to any broker that runs, so the registry outlives those that a test kills.
    this.schemaRegistryUrl = restUrl.split(',')[0]!
    this.#remote = remote
    this.brokers = [...brokers]
  }

  sasl(username: string): Sasl {
    if (this.#security === undefined)
      throw new Error('this cluster has no users; start it with { security: { users } }')
    const users = usersOf(this.#security)
    const password = users.get(username)?.password
    if (password === undefined)
      throw new Error(`there is no user ${username}; the cluster has ${[...users.keys()].join(', ')}`)
    return { mechanism: 'scram-sha-512', username, password }
  }

  login(user: string): { user: string; password: string } {
    return { user, password: this.sasl(user).password }
  }

  async createTopic(name: string, options: TopicOptions = {}): Promise<void> {
    return this.#remote.call('createTopic', name, checked('topic', options))
  }

  async produce(topic: string, ...records: NewRecord[]): Promise<Position[]> {
    for (const record of records) checked('record', record)
    return this.#remote.call('produce', topic, records)
  }

  deleteTopic(name: string): Promise<void> {
    return this.#remote.call('deleteTopic', name)
  }

  async records(topic: string, query: RecordsQuery = {}): Promise<StoredRecord[]> {
    const found = await audibly(checked('query', query), within =>
      this.#remote.call('records', topic, within),
    )
    // Tests compare whole records with what they expect, which was written before there was this field.
    return found.map(record => Object.defineProperty(record, 'headerList', { enumerable: false }))
  }

  async consumed(group: string, within: Within = {}): Promise<void> {
    return audibly(checked('wait', within), within => this.#remote.call('consumed', group, within))
  }

  async assigned(group: string, query: Within & { readonly members?: number } = {}): Promise<void> {
    return audibly(checked('assignment', query), within => this.#remote.call('assigned', group, within))
  }

  committed(group: string): Promise<CommittedOffset[]> {
    return this.#remote.call('committed', group)
  }

  async createQueue(name: string, options: QueueOptions = {}): Promise<void> {
    return this.#remote.call('createQueue', name, checked('queue', options))
  }

  jobs(queue: string): Promise<UnfinishedJob[]> {
    return this.#remote.call('jobs', queue)
  }

  async drained(queue: string, within: Within = {}): Promise<void> {
    return audibly(checked('wait', within), within => this.#remote.call('drained', queue, within))
  }

  async idle(queue?: string, within: Within = {}): Promise<void> {
    return audibly(checked('wait', within), within => this.#remote.call('idle', queue, within))
  }

  async deadLetters(
    queue: string,
    query: Within & { readonly atLeast?: number } = {},
  ): Promise<DeadLetter[]> {
    return audibly(checked('query of letters', query), within =>
      this.#remote.call('deadLetters', queue, within),
    )
  }

  logs(): Promise<string[]> {
    return this.#remote.call('logs')
  }

  async settled(within: Within = {}): Promise<void> {
    return audibly(checked('wait', within), within => this.#remote.call('settled', within))
  }

  broker(id: number): Broker {
    const slow = (ms: number): Promise<number> => this.#remote.call('slow', id, checked('time', { ms }).ms)
    return { ...this.#node(id), slow: async ms => this.#fault(await slow(ms)) }
  }

  #node(id: number): Node {
    const remote = this.#remote
    return {
      id,
      kill: () => remote.call('kill', id),
      start: () => remote.call('startNode', id),
      pause: () => remote.call('pause', id),
      resume: () => remote.call('resume', id),
    }
  }

  async controller(): Promise<Node> {
    return this.#node(await this.#remote.call('controller'))
  }

  async leader(topic: string, partition = 0): Promise<Broker> {
    return this.broker(await this.#remote.call('leader', topic, partition))
  }

  async cut(...brokers: number[]): Promise<Fault> {
    return this.#fault(await this.#remote.call('cut', brokers))
  }

  async failBucket(): Promise<Fault> {
    return this.#fault(await this.#remote.call('failBucket'))
  }

  async fail(api: ApiName, how: Failure): Promise<Fault> {
    return this.#fault(await this.#remote.call('fail', api, checked('failure', how)))
  }

  #fault(fault: number): Fault {
    const heal = (): Promise<void> => this.#remote.call('heal', fault)
    return { hits: () => this.#remote.call('hits', fault), heal, [Symbol.asyncDispose]: heal }
  }

  async requests(api?: ApiName): Promise<SeenRequest[]> {
    return [...(await this.#remote.call('requests', api))]
  }

  async advance(ms: number, options: AdvanceOptions = {}): Promise<void> {
    return this.#remote.call('advance', checked('time', { ms }).ms, checked('leap', options))
  }

  async reset(options: ResetOptions = {}): Promise<void> {
    // `beforeEach(cluster.reset.bind(cluster))` passes the context of the test runner, which is no mistake.
    const isOurs =
      typeof options === 'object' && options !== null && Object.keys(options).some(key => /topics/i.test(key))
    return this.#remote.call('reset', isOurs ? checked('reset', options) : {})
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    const connected = await this.#remote.call('stop')
    if (connected.length > 0)
      process.emitWarning(
        `a cluster was stopped while clients were connected: ${connected.join(', ')}. Disconnect them first, or they go on looking for it`,
        { type: 'DmqTestingWarning' },
      )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}
