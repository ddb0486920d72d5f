import type { NodeOptions } from 'dmq-wire/rest/client/call'
import { callNode, exchange, versionIn } from 'dmq-wire/rest/client/call'
import { asFailure } from 'dmq-wire/rest/client/request-failed'
import { linesIn } from 'dmq-wire/rest/lines'
import { bytesOf, contentOf as lineOf } from 'dmq-wire/rest/record-line'
import type { RecordLine, RecordsQuery } from 'dmq-wire/rest/record-schemas'
import type { PartsArgument, RestRequest, Success } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { authorize, ClusterKey } from '../shared/io/cluster-key.ts'
import { HttpClient } from '../shared/io/http-client.ts'
import { AUDIT_TOPIC } from '../shared/metadata/internal-topics.ts'
import { isRegistryTopic, SCHEMAS_TOPIC } from '../shared/metadata/schemas-topic.ts'
import * as routes from '../shared/protocol/rest/routes.ts'
import { ClusterCalls } from './cluster-calls.ts'
import { atFreePorts } from './free-ports.ts'
import { listed } from './listed.ts'
import type { Observer, SeenGroup } from './observer.ts'
import { KEY, ProcessNodes } from './process-nodes.ts'
import { Progress } from './progress.ts'
import { Queues } from './queues.ts'
import { reachOf } from './reach.ts'
import { restore } from './restore.ts'
import { claimsFor, saslFlags, secure } from './secure.ts'
import { settingsOf } from './settings.ts'
import { contentOf, storedRecord, withJson } from './stored-records.ts'
import type {
  Cluster,
  ClusterOptions,
  NewRecord,
  Position,
  ResetOptions,
  StoredRecord,
  TopicOptions,
} from './types.ts'
import { PATIENCE_MS, until, WITHIN_MS } from './until.ts'

/**
 * Methods that a test may call on a cluster of real processes, over REST: `DMQ_TEST_PROCESSES=1`. Faults inside a node are not among them: requests that go
 * wrong, networks that are cut, and time that leaps.
 */
export class ProcessCalls extends ClusterCalls {
  readonly #nodes: ProcessNodes
  readonly #http = new HttpClient({ identify: claimsFor(new ClusterKey(KEY)) })
  protected readonly progress: Progress
  protected readonly queues: Queues
  readonly #first: Pick<ClusterOptions, 'topics' | 'queues'>

  static start(options: ClusterOptions): Promise<ProcessCalls> {
    const { brokers = 1, controllers = 1 } = options
    return atFreePorts(controllers + 2 * brokers, ports => ProcessCalls.#startAt(ports, options))
  }

  static async #startAt(ports: readonly number[], options: ClusterOptions): Promise<ProcessCalls> {
    const { brokers = 1, controllers = 1, config = {}, security } = options
    const { flags, shared } = settingsOf(config)
    const nodes = ProcessNodes.start(ports, {
      brokers,
      controllers,
      flags: { ...saslFlags(security), ...flags },
      reach: reachOf(options),
    })
    const calls = new ProcessCalls(nodes, options)

    try {
      await calls.#ready()
      await calls.#known(await calls.#versionAfter(routes.changeConfigs, { body: { config: shared } }))
      if (options.from !== undefined) {
        await restore(options.from, nodes.controllerUrls)
        await calls.#known(await calls.#newestVersion())
      }
      if (security !== undefined)
        await calls.#known(await secure(nodes.controllerUrls, new ClusterKey(KEY), security, options.queues))
      await calls.createFirst(options)
      return calls
    } catch (error) {
      await calls.stop()
      throw error
    }
  }

  private constructor(nodes: ProcessNodes, first: Pick<ClusterOptions, 'topics' | 'queues'>) {
    super()
    this.progress = new Progress(this.#observer())
    this.#nodes = nodes
    this.#first = first
    this.queues = new Queues({
      nodes,
      key: new ClusterKey(KEY),
      now: Date.now,
      records: (topic, query) => this.records(topic, query),
    })
  }

  async #ready(): Promise<void> {
    for (const url of [this.#nodes.controllerUrl, ...this.#nodes.urls])
      await until(
        async () => {
          this.#nodes.assertAlive()
          return callNode(this.#at(url), routes.ready).catch(() => null)
        },
        PATIENCE_MS,
        () => `${url} is not ready. ${this.#nodes.lastLogLines}`,
      )
  }

  addresses = () => this.#nodes.addresses

  restUrl = () => this.#nodes.controllerUrls.join()

  storageUrls = () => this.#nodes.storageUrls

  logs = () => this.#nodes.logs.all

  // Topics.

  async deleteTopic(name: string): Promise<void> {
    await this.#known(
      await this.#versionAfter(routes.deleteTopic, { params: { name }, query: { force: true } }),
    )
  }

  async createTopic(
    topicName: string,
    { partitions = 1, replicas, config = {} }: TopicOptions,
  ): Promise<void> {
    const size = { numPartitions: partitions, ...(replicas !== undefined && { replicationFactor: replicas }) }
    const topic = { topicName, ...size, config }
    // A running broker may count as gone, because it had no processor time for a while. It will be back.
    const passing = (replicas ?? 1) <= this.#nodes.urls.length ? ['NOT_ENOUGH_BROKERS'] : []
    await this.#known(versionIn(await this.#retry(requestOf(routes.createTopic, { body: topic }), passing)))
  }

  /** Any metadata node is asked. It forwards a write to the controller. */
  #at(url: string): NodeOptions {
    return { http: this.#http, url, timeoutMs: WITHIN_MS, headers: { prefer: 'forward' } }
  }

  /** Asks the metadata node that is awake, until it gives an answer that holds. `passing`: further errors to wait out. */
  #retry<R extends Route>(request: RestRequest<R>, passing: readonly string[] = []): Promise<Success<R>> {
    return until(
      () =>
        exchange(this.#at(this.#nodes.controllerUrl), request).catch(error => {
          const { mayRetry, code, message } = asFailure(error)
          if (mayRetry || passing.includes(code)) return null
          throw new Error(message)
        }),
      PATIENCE_MS,
      () => `${request.route.method} ${request.path} is not answered. ${this.#nodes.lastLogLines}`,
    )
  }

  async #controller<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
    return (await this.#retry(requestOf(route, ...parts))).body
  }

  /** Asks the first broker that runs. One that has just started cannot tell yet whether a topic exists. */
  async #broker<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
    const answer = await until(
      () =>
        exchange(this.#at(this.#nodes.urls[0]!), requestOf(route, ...parts)).catch(error => {
          if (asFailure(error).code === 'COORDINATOR_NOT_AVAILABLE') return null
          throw error
        }),
      PATIENCE_MS,
      () => `${this.#nodes.urls[0]} does not know the cluster. ${this.#nodes.lastLogLines}`,
    )
    return answer.body
  }

  async #versionAfter<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<number> {
    return versionIn(await this.#retry(requestOf(route, ...parts)))
  }

  #newestVersion(): Promise<number> {
    return this.#versionAfter(routes.listConfigs, { query: { consistency: 'linearizable' } })
  }

  async #known(version: number): Promise<void> {
    let behind: string[] = []
    await until(
      async () => {
        behind = await this.#brokersBelow(version)
        return behind.length === 0 || null
      },
      PATIENCE_MS,
      () => `${behind.join('; ')}. ${this.#nodes.lastLogLines}`,
    )
  }

  async #brokersBelow(version: number): Promise<string[]> {
    const each = this.#nodes.urls.map(async url => {
      const query = { partitions: false }
      const status = await callNode(this.#at(url), routes.storageStatus, { query }).catch(() => null)
      return status !== null && status.metadataVersion >= version ? [] : `${url} lacks new metadata`
    })
    return (await Promise.all(each)).flat()
  }

  async leader(topic: string, partition: number): Promise<number> {
    return until(
      async () => {
        const { partitions } = await this.#controller(routes.describeTopic, { params: { name: topic } })
        return partitions[partition]?.leader ?? null
      },
      WITHIN_MS,
      () => `partition ${partition} of ${topic} has no leader. ${this.#nodes.lastLogLines}`,
    )
  }

  // Records.

  async produce(topic: string, records: readonly NewRecord[]): Promise<Position[]> {
    const lines = records.map(record => {
      const { key, value, headers } = contentOf(record)
      const named = headers.map(({ name, value }) => ({ name, value: lineOf(value) }))
      return { ...record, key: lineOf(key), value: lineOf(value), headers: named }
    })
    const body = lines.map(line => JSON.stringify(line)).join('\n')
    const answer = await this.#broker(routes.writeRecords, { params: { topic }, body })
    return linesIn(routes.writeRecords, answer).map(line => {
      if ('error' in line) throw new Error(line.error.message)
      return line
    })
  }

  /** Waits for partitions that have no leader now. Real processes need a while for that, however short `withinMs` is. */
  #read(
    topic: string,
    from: Pick<RecordsQuery, 'partition' | 'from' | 'decode'> = {},
    withinMs = WITHIN_MS,
  ): Promise<StoredRecord[]> {
    let why = ''
    return until(
      async () => {
        const parts = { params: { topic }, query: { limit: 1_000_000_000, ...from } }
        const lines = linesIn(routes.readRecords, await this.#broker(routes.readRecords, parts))
        const error = lines.find(line => 'error' in line)?.error
        if (error === undefined)
          return lines
            .filter(line => 'offset' in line)
            .map(line => withJson(recordIn(line), line))
            .sort(byPlace)
        if (error.code !== 'LEADER_NOT_AVAILABLE') throw new Error(error.message)
        why = error.message
        return null
      },
      Math.max(withinMs, WITHIN_MS),
      () => `${why}\n${this.#nodes.lastLogLines}`,
    )
  }

  records(
    topic: string,
    { atLeast = 0, withinMs = WITHIN_MS, decode = false }: Parameters<Cluster['records']>[1] & {},
  ): Promise<StoredRecord[]> {
    let found: StoredRecord[] = []
    return until(
      async () => {
        found = await this.#read(topic, { decode }, withinMs)
        return found.length < atLeast ? null : found
      },
      withinMs,
      () =>
        `${topic} has ${found.length} records of ${atLeast}:${listed(found, 'last')}\n${this.#nodes.lastLogLines}`,
    )
  }

  #observer(): Observer {
    const calls = this
    const describe = (name: string) =>
      callNode(this.#at(this.#nodes.controllerUrl), routes.describeTopic, { params: { name } })
    return {
      get lastLogLines() {
        return calls.#nodes.lastLogLines
      },
      topicNames: async () =>
        (await this.#controller(routes.listTopics)).topics.map(({ topicName }) => topicName),
      partitionCount: name =>
        describe(name).then(
          ({ partitions }) => partitions.length,
          () => 0,
        ),
      records: ({ topic, partition }, offset) =>
        this.#read(topic, { partition, from: `${offset ?? 'earliest'}` }),
      group: id => this.#group(id),
      groups: async () => {
        const { groups } = await this.#controller(routes.listGroups)
        return groups.map(({ groupId, state }) => ({ id: groupId, state, members: [], offsets: [] }))
      },
      brokersBehind: async () => this.#brokersBelow(await this.#newestVersion()),
      unsettledPartitions: async () => {
        const { leaderless, underReplicated } = (await this.#controller(routes.summarizeCluster)).partitions
        const allRun = this.#nodes.urls.length === this.#nodes.brokerIds.length
        return [
          ...(leaderless > 0 ? [`${leaderless} partitions have no leader`] : []),
          ...(allRun && underReplicated > 0 ? [`${underReplicated} partitions are under-replicated`] : []),
        ]
      },
    }
  }

  async #group(id: string): Promise<SeenGroup | 'noGroup' | 'unknown'> {
    try {
      const { state, members, offsets } = await callNode(
        this.#at(this.#nodes.controllerUrl),
        routes.describeGroup,
        { params: { groupId: id } },
      )
      return {
        id,
        state,
        offsets,
        members: members.map(one => ({ ...one, topics: one.assignment.map(({ topic }) => topic) })),
      }
    } catch (error) {
      return asFailure(error).answer?.status === 404 ? 'noGroup' : 'unknown'
    }
  }

  // Nodes.

  /** Resolves with the id of the controller. The others may need a while to see that the last one is gone. */
  controller = () =>
    until(
      async () => {
        const { controllerId } = await this.#controller(routes.describeController)
        return this.#nodes.isAwake(controllerId) ? controllerId : null
      },
      PATIENCE_MS,
      () => `there is no controller. ${this.#nodes.lastLogLines}`,
    )

  kill = (nodeId: number) => this.#nodes.kill(nodeId)

  async startNode(nodeId: number): Promise<void> {
    this.#nodes.start(nodeId)
    await this.#ready()
  }

  pause = (nodeId: number) => this.#nodes.setPaused(nodeId, true)

  resume = (nodeId: number) => this.#nodes.setPaused(nodeId, false)

  async reset({ keepTopics = false }: ResetOptions): Promise<void> {
    this.#nodes.wake()
    await this.#ready()
    const { topics } = await this.#controller(routes.listTopics)
    for (const { topicName } of topics)
      if (topicName !== AUDIT_TOPIC && !(topicName === SCHEMAS_TOPIC && (await this.#clearRegistry())))
        await this.deleteTopic(topicName)
    await this.queues.deleteConfigs()
    if (keepTopics) await this.createFirst(this.#first)
  }

  /** Its topic stays, and with it the highest id. False: the topic is not that of the registry. */
  async #clearRegistry(): Promise<boolean> {
    const { config = {} } = await this.#controller(routes.describeTopic, { params: { name: SCHEMAS_TOPIC } })
    if (!isRegistryTopic({ name: SCHEMAS_TOPIC, config })) return false
    const prove: NodeOptions['prove'] = request => authorize(new ClusterKey(KEY), Date.now(), request)
    await callNode({ ...this.#at(this.#nodes.urls[0]!), prove }, routes.clearRegistry)
    return true
  }

  async stop(): Promise<readonly string[]> {
    this.#http.close()
    this.queues.close()
    await this.#nodes.stop()
    return []
  }
}

function recordIn({ partition, key, value, headers, offset, timestamp }: RecordLine): StoredRecord {
  const named = headers.map(({ name, value }) => ({ name, value: bytesOf(value) }))
  return storedRecord(partition, {
    offset,
    timestamp,
    key: bytesOf(key),
    value: bytesOf(value),
    headers: named,
  })
}

function byPlace(a: Position, b: Position): number {
  return a.partition - b.partition || a.offset - b.offset
}
