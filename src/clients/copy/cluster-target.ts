import { FatalError } from 'dmq-wire/base/errors'
import { isUntrusted, networkErrorText, speaksNoTls } from 'dmq-wire/base/network-errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { asFailure, type RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { PartsArgument } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import { isGroupTiming } from '../../shared/metadata/group-timing.ts'
import { DIRECT, FROM, OF_BULLMQ } from '../../shared/metadata/share-config.ts'
import { isTiered } from '../../shared/metadata/tier-config.ts'
import { COPY_OF, TIERED } from '../../shared/metadata/topic-config.ts'
import { replicasMax } from '../../shared/metadata/topic-defaults.ts'
import { RestClient } from '../../shared/protocol/rest/client/client.ts'
import {
  type CopiedGroup,
  type CopiedShare,
  type CopiedSharesAnswer,
  type Piece,
  piecesBytes,
} from '../../shared/protocol/rest/copy-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type {
  Appended,
  Config,
  CopiedShareGroup,
  GroupsLeft,
  GroupUpdate,
  NewTopic,
  Replicas,
  ShareGroupSet,
  Target,
  TargetTopic,
} from './ends.ts'
import { Later } from './patience.ts'

const LINEARIZABLE = { consistency: 'linearizable' } as const
const GROUPS_AT_ONCE = 200
const DESCRIBES_AT_ONCE = 4
/** The limits of one request. No partition has more jobs. */
const SHARES_AT_ONCE = { partitions: 1_000, jobs: 100_000 }
const PAUSED = 'dmq.share.paused'
const NO_SHARE_GROUPS =
  'it is left out: the target has no share groups. Upgrade it, and run dmq features upgrade'
/** A leader answers within five seconds, also when it cannot commit. */
const ANSWER_MS_MIN = 10_000

type Http = Pick<HttpClient, 'send' | 'close'>

class Refused extends FatalError {
  readonly code: string
  readonly details: RequestFailed['details']

  constructor(code: string, message: string, details?: RequestFailed['details']) {
    super(`the target says ${code}: ${message}`)
    this.code = code
    this.details = details
  }
}

function copyErrorOf(
  { answer, cause, code, message, details, mayRetry }: RequestFailed,
  origin: string,
): Error {
  // The clocks may be those of two nodes of the target. Another node may serve, and a standby must outlast that.
  const mayPass = mayRetry || details?.proof === 'of another time'
  if (answer !== null)
    return mayPass ? new Later(`${origin} says ${code}: ${message}`) : new Refused(code, message, details)
  const why = networkErrorText(cause)
  if (isUntrusted(cause))
    return new FatalError(
      `the certificate of ${origin} is not trusted (${why}). Give the ca.crt of the target with --ca-file`,
    )
  // Another node may speak it, while the cluster is being secured.
  if (speaksNoTls(cause))
    return new Later(`${origin} speaks no TLS. For an open cluster, give --to with http://`)
  return new Later(`no answer from ${origin} (${why})`)
}

/** A cluster of DMQ, over REST. Every request may be repeated: `ensure` looks at what a lost attempt has done. */
export class ClusterTarget implements Target {
  readonly isCluster = true
  readonly #client: RestClient
  readonly #http: Http
  readonly #leaders = new Map<string, readonly (number | null)[]>()
  /** The nodes that have last answered for share groups. */
  readonly #coordinators = new Map<string, string>()
  #brokers = new Map<number, string>()
  /** Brokers that are away count too: a restart must not cost a topic its replicas. */
  #replicasMax = 0
  #defaultReplicas = 1
  /** A version of the metadata that has all promotions. */
  #promotedAt: number | null = null

  /** `urls`: of metadata nodes. `http` is closed with the target. */
  constructor(urls: readonly string[], http: Http, timeoutMs: number) {
    this.#http = http
    this.#client = new RestClient(urls, {
      http,
      timeoutMs: Math.max(ANSWER_MS_MIN, timeoutMs),
      prefersForward: true,
    })
  }

  /** Asks a storage node, or with `null` the next metadata node. Throws {@link Later} if that may succeed another time. */
  async #call<R extends Route>(
    node: string | null,
    route: R,
    ...parts: PartsArgument<R>
  ): Promise<AnswerOf<R>> {
    const client = node === null ? this.#client : this.#client.at(node)
    const [url] = client.urls
    try {
      return (await client.exchange({ ...requestOf(route, ...parts), isIdempotent: true })).body
    } catch (error) {
      throw copyErrorOf(asFailure(error), new URL(url!).origin)
    }
  }

  async #lookAtBrokers(): Promise<void> {
    const { brokers } = await this.#call(null, routes.listBrokers, { query: LINEARIZABLE })
    this.#replicasMax = replicasMax(brokers)
    this.#defaultReplicas = (await this.#call(null, routes.listThinTopics)).replicationFactor
    const serving = brokers.filter(({ status }) => status !== 'OFFLINE')
    this.#brokers = new Map(serving.map(({ brokerId, host, port }) => [brokerId, httpUrl(host, port)]))
  }

  async topics(): Promise<Map<string, TargetTopic>> {
    await this.#lookAtBrokers()
    const found = new Map<string, TargetTopic>()
    let after: string | undefined
    do {
      const page = await this.#call(null, routes.listTopics, {
        query: { ...LINEARIZABLE, limit: 1_000, after },
      })
      for (const { topicName, numPartitions, replicationFactor, config, ownConfig } of page.topics)
        found.set(topicName, {
          origin: config[COPY_OF] || null,
          partitions: numPartitions,
          replicationFactor,
          config: ownConfig ?? config,
        })
      after = page.next
    } while (after !== undefined)
    return found
  }

  replicasFor({ replicationFactor, chosenReplicas }: Replicas): number {
    return Math.min(chosenReplicas ?? Math.max(replicationFactor, this.#defaultReplicas), this.#replicasMax)
  }

  async ensure(topic: NewTopic, isNew: boolean, tell?: (note: string) => void): Promise<void> {
    const { name, origin, config, partitions: numPartitions } = topic
    this.#leaders.delete(name)
    if (this.#replicasMax === 0) await this.#lookAtBrokers()
    if (this.#replicasMax === 0) throw new Later('the target has no broker')
    const replicationFactor = this.replicasFor(topic)
    // With fewer replicas than at the source, its minimum could never be met.
    const { 'min.insync.replicas': minimum, ...others } = config
    const fitting = { ...(Number(minimum) <= replicationFactor ? config : others), [COPY_OF]: origin }
    try {
      if (isNew)
        await this.#call(null, routes.createTopic, {
          body: { topicName: name, numPartitions, replicationFactor, allowOffline: true, config: fitting },
        })
      else await this.#call(null, routes.createPartitions, { params: { name }, body: { numPartitions } })
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      // A broker that was counted may be restarting.
      if (error.code === 'NOT_ENOUGH_BROKERS') throw new Later(error.message)
      // A bucket that only fails now must not cost the topic its tier: the disks may be too small.
      if (error.details?.hasBucket === true) throw new Later(error.message)
      if (isNew && isTiered(config) && error.message.includes(TIERED)) {
        const { [TIERED]: _, ...untiered } = config
        await this.ensure({ ...topic, config: untiered }, isNew)
        return tell?.(
          `${TIERED}=true is left out: the target has no tiered storage, and keeps all records on its disks`,
        )
      }
      // Another command, or an attempt whose answer was lost, may have done it.
      const there = (await this.topics()).get(name)
      if (there?.origin !== origin || there.partitions < numPartitions) throw error
    }
  }

  async append(topic: string, origin: string, pieces: readonly Piece[]): Promise<Appended[] | null> {
    try {
      const found = await this.#append(topic, origin, pieces)
      const all = pieces.map(
        ({ partition }) => found.get(partition) ?? { why: 'it has no leader at the target' },
      )
      if (all.some(({ end }) => end === undefined)) this.#leaders.delete(topic)
      return all
    } catch (error) {
      this.#leaders.delete(topic)
      if (!(error instanceof Refused && ['NO_COPY', 'UNKNOWN_TOPIC'].includes(error.code))) throw error
      // A node may not know the topic yet.
      if ((await this.topics()).get(topic)?.origin === origin) throw new Later(error.message)
      return null
    }
  }

  async #append(topic: string, origin: string, pieces: readonly Piece[]): Promise<Map<number, Appended>> {
    let leaders = this.#leaders.get(topic)
    if (leaders === undefined) {
      const view = await this.#call(null, routes.describeTopic, {
        params: { name: topic },
        query: LINEARIZABLE,
      })
      leaders = view.partitions.map(({ leader }) => leader)
      this.#leaders.set(topic, leaders)
    }
    if (pieces.some(({ partition }) => !this.#brokers.has(leaders[partition] ?? -1)))
      await this.#lookAtBrokers()
    const byNode = Map.groupBy(pieces, ({ partition }) => this.#brokers.get(leaders[partition] ?? -1))
    const answers = Array.from(byNode, async ([node, some]) => {
      if (node === undefined) return []
      const body = piecesBytes(some, bytes => pool.take(bytes))
      try {
        const { partitions } = await this.#call(node, routes.copyRecords, {
          params: { topic },
          query: { of: origin },
          body,
        })
        // After a failure the socket may still be sending it, so then it is left to the collector.
        pool.release(body)
        return partitions
      } catch (error) {
        if (!(error instanceof Later)) throw error
        // It may have another address when it is back.
        this.#brokers = new Map([...this.#brokers].filter(([, url]) => url !== node))
        return some.map(({ partition }) => ({ partition, why: error.message }))
      }
    })
    return new Map((await Promise.all(answers)).flat().map(one => [one.partition, one]))
  }

  async setGroups({ groups, topics, isExact }: GroupUpdate): Promise<GroupsLeft> {
    if (groups.length > 0) await this.#lookAtBrokers()
    const withMembers: string[] = []
    const ahead: string[] = []
    const missed: string[] = []
    let why = 'it has no coordinator there'
    for (let at = 0; at < groups.length; at += GROUPS_AT_ONCE) {
      let left = groups.slice(at, at + GROUPS_AT_ONCE)
      for (const node of this.#brokers.values()) {
        if (left.length === 0) break
        const body = { groups: left, exactIn: isExact ? topics : undefined }
        const answer = await this.#call(node, routes.copyGroups, { body }).catch(error => {
          if (!(error instanceof Later)) throw error
          why = error.message
          return null
        })
        if (answer === null) continue
        withMembers.push(...answer.withMembers)
        ahead.push(...(answer.ahead ?? []))
        left = left.filter(
          ({ groupId }) => !answer.set.includes(groupId) && !answer.withMembers.includes(groupId),
        )
      }
      missed.push(...left.map(({ groupId }) => groupId))
    }
    if (missed.length > 0) throw new Later(`group ${missed[0]} cannot be set at the target: ${why}`)
    return { withMembers, ahead }
  }

  /** The configs come first: without them a topic that is promoted would drop the dead jobs. */
  async setShareGroup(
    { groupId, config, partitions }: CopiedShareGroup,
    followsRename = false,
  ): Promise<ShareGroupSet> {
    const { outcome, readsOthers, isLiveQueue } = await this.#setShares(groupId, [])
    if (outcome !== 'set') return { outcome, notes: outcome === 'unsupported' ? [NO_SHARE_GROUPS] : [] }
    if (isLiveQueue)
      return {
        outcome: 'leftAlone',
        notes: ['it is left alone: the target runs a queue of that name. --rename gives the copy another'],
      }
    if (followsRename && readsOthers)
      return {
        outcome: 'leftAlone',
        notes: [
          'it is left alone: it reads another topic at the target, and would get the renamed one beside that',
        ],
      }
    const notes = config === null ? [] : await this.#setGroupConfig(groupId, config, readsOthers === true)
    // Lists and backups find a queue by its group, which has no state if the queue has no topic.
    if (partitions.length === 0 && config?.[DIRECT] === 'true')
      return { outcome: (await this.#setShares(groupId, [], true)).outcome, notes }
    for (const some of inRequests(partitions)) {
      const { outcome } = await this.#setShares(groupId, some)
      if (outcome !== 'set') return { outcome, notes }
    }
    return { outcome, notes }
  }

  /** Asks the node that has coordinated the group last, and then the others. */
  async #setShares(
    groupId: string,
    partitions: CopiedShare[],
    creates = false,
  ): Promise<Pick<ShareGroupSet, 'outcome'> & Omit<CopiedSharesAnswer, 'outcome'>> {
    const known = this.#coordinators.get(groupId)
    if (known === undefined) await this.#lookAtBrokers()
    this.#coordinators.delete(groupId)
    let why = 'it has no coordinator there'
    for (const node of new Set([...(known === undefined ? [] : [known]), ...this.#brokers.values()]))
      try {
        const { outcome, ...more } = await this.#call(node, routes.copyShares, {
          body: { groupId, partitions, ...(creates && { creates }) },
        })
        if (outcome === 'notHere') continue
        this.#coordinators.set(groupId, node)
        return { outcome, ...more }
      } catch (error) {
        if (!(error instanceof Later)) throw error
        why = error.message
      }
    throw new Later(`group ${groupId} cannot be set at the target: ${why}`)
  }

  /** Configs that only the target has stay, except for a pause. `isLive`: the group is at work there, and keeps all. Returns notes. */
  async #setGroupConfig(group: string, wanted: Config, isLive: boolean): Promise<string[]> {
    const { own = [] } = await this.#call(null, routes.listConfigs, { query: LINEARIZABLE })
    const there = own.find(({ kind, name }) => kind === 'group' && name === group)?.config ?? {}
    if (!isLive && there[FROM] && wanted[FROM] && there[FROM] !== wanted[FROM]) {
      // The source has made the queue again, beside its kept topics. Only a new queue may get another start.
      const config = Object.fromEntries(Object.keys(there).map(name => [name, null]))
      await this.#call(null, routes.changeConfigs, { body: { group, config } })
      return this.#setGroupConfig(group, wanted, isLive)
    }
    const differing = Object.keys({ ...there, ...wanted }).filter(name => there[name] !== wanted[name])
    const changed = isLive ? [] : differing.filter(name => name in wanted || name === PAUSED)
    const notes = differing
      .filter(name => !changed.includes(name))
      .map(
        name =>
          `${name} is ${there[name] ?? 'not set'} at the target, and ${wanted[name] ?? 'not set'} by the source. It stays; dmq config set --group changes it`,
      )
    const change = async (names: readonly string[]): Promise<void> => {
      const config = Object.fromEntries(names.map(name => [name, wanted[name] ?? null]))
      if (names.length > 0) await this.#call(null, routes.changeConfigs, { body: { group, config } })
    }
    await change(changed.filter(name => !isGroupTiming(name) && name !== OF_BULLMQ))

    // The target has its own bounds for timings, and may be too old for the mark. No job depends on those, so a refusal must not end the copy.
    for (const names of [changed.filter(isGroupTiming).sort(), changed.filter(name => name === OF_BULLMQ)])
      try {
        await change(names)
      } catch (error) {
        if (!(error instanceof Refused && error.code === 'INVALID_CONFIG')) throw error
        const given = names.map(name => `${name}=${wanted[name]}`).join(' and ')
        notes.push(`${given} ${names.length === 1 ? 'is' : 'are'} left out: ${error.message}`)
      }
    return notes
  }

  async groups(): Promise<CopiedGroup[]> {
    await this.#lookAtBrokers()
    const found: CopiedGroup[] = []
    for (const node of this.#brokers.values()) {
      const { groups } = await this.#call(node, routes.listCoordinatedGroups)
      // Share groups have no offsets. Their positions are copied with their states.
      const consumers = groups.filter(one => one.protocolType !== 'share')
      await inParallel(consumers, DESCRIBES_AT_ONCE, async ({ groupId }) => {
        try {
          found.push(await this.#call(node, routes.describeCoordinatedGroup, { params: { groupId } }))
        } catch (error) {
          if (!(error instanceof Refused && error.code === 'UNKNOWN_GROUP')) throw error
        }
      })
    }
    return found
  }

  /** A piece is answered only when it is committed. */
  async commit(): Promise<void> {}

  async promote(topic: string): Promise<void> {
    await this.#call(null, routes.updateTopic, {
      params: { name: topic },
      body: { config: { [COPY_OF]: null } },
    })
    this.#promotedAt = null
  }

  async assertPromoted(): Promise<void> {
    this.#promotedAt ??= (
      await this.#call(null, routes.listTopics, { query: { ...LINEARIZABLE, limit: 1 } })
    ).version
    await this.#lookAtBrokers()
    for (const [id, node] of this.#brokers) {
      const late = `the topics are promoted, but broker ${id} does not know that yet`
      const status = await this.#call(node, routes.storageStatus, { query: { partitions: false } }).catch(
        error => {
          throw error instanceof Later ? new Later(`${late}: ${error.message}`) : error
        },
      )
      if (!(status.metadataVersion >= this.#promotedAt)) throw new Later(late)
    }
  }

  async close(): Promise<void> {
    this.#http.close()
  }
}

function inRequests(partitions: readonly CopiedShare[]): CopiedShare[][] {
  const requests: CopiedShare[][] = []
  let jobs = Number.POSITIVE_INFINITY
  for (const share of partitions) {
    const own = share.jobs.reduce((sum, { count }) => sum + count, 0)
    if (jobs + own > SHARES_AT_ONCE.jobs || requests.at(-1)!.length === SHARES_AT_ONCE.partitions) {
      requests.push([])
      jobs = 0
    }
    requests.at(-1)!.push(share)
    jobs += own
  }
  return requests
}
