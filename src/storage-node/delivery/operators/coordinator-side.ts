/** What the coordinator of a share group tells operators, and does for them. The node that asks has checked the rights. */

import { DmqError } from '../../../shared/base/errors.ts'
import { sleep, timeoutOf, within } from '../../../shared/io/clock.ts'
import { rulesOfPartition } from '../../../shared/metadata/queue-limits.ts'
import { isRedriveGroup, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { hasSubscription, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import type { PeerMessage, RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { DyingJobs, GroupPosition } from '../../../shared/protocol/peers/queue-messages.ts'
import type { JobView, ShownRecord } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { JobState, QueuePartition, QueueView } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { bucketTroubleOf } from '../../broker/tiers/bucket-trouble.ts'
import type { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import type { ShareGroups } from '../../coordinators/groups/share/share-groups.ts'
import { Census } from '../../queues/census.ts'
import type { Job } from '../../queues/job.ts'
import { failureText, isFinal, NEW_JOB, timeOf } from '../../queues/job.ts'
import { JobTally, type Moment } from '../../queues/job-tally.ts'
import { UNFINISHED_MAX } from '../../queues/share-partition.ts'
import { JOB_BYTES, NO_PROGRESS, ShareState } from '../../queues/share-state.ts'
import { WORKERS_MAX } from '../shares/idle-workers.ts'
import { unknownQueue } from '../workers/receiver.ts'

/** A leader that takes longer is left out. */
const LEADER_TIMEOUT_MS = 3_000
/** How long a list reads records, or waits for those that are being loaded from the bucket. The node that has asked waits for 9 s. */
const PEEK_TIMEOUT_MS = 5_000
const BUCKET_RETRY_MS = 200
const LISTED: readonly JobState[] = ['available', 'running', 'waiting', 'blocked', 'dying']
const NO_JOBS = new ShareState({ progress: NO_PROGRESS, ranges: [] })

type Subject = RequestIn<typeof messages.describeQueue>
type Peek = RequestIn<typeof messages.peekRecords>[number]
type JobsRequest = RequestIn<typeof messages.listJobs>
type Listed = ResponseIn<typeof messages.listJobs>

type Share = GroupPosition & { readonly topic: string; readonly state: ShareState }

export class CoordinatorSide {
  readonly #broker: Broker
  readonly #groups: GroupCoordinator

  constructor(broker: Broker, groups: GroupCoordinator) {
    this.#broker = broker
    this.#groups = groups
  }

  serve(): void {
    const broker = this.#broker
    broker.peers.serve(messages.describeQueue, request => this.#describe(request))
    broker.peers.serve(messages.listJobs, request => this.#jobs(request))
    broker.peers.serve(messages.listQueueTopics, async request => {
      const shares = this.#sharesOf(await this.#groupsWith(request.group), request)
      return [...new Set(shares.map(({ topic }) => topic))]
    })
    broker.peers.serve(messages.listUnfinished, request => this.#unfinished(request))
    broker.peers.serve(messages.startQueue, request => this.#start(request))
    broker.peers.serve(messages.deleteQueue, async ({ group }) => {
      const groups = await this.#groupsWith(group)
      check(group, await (groups.group(group) === undefined ? groups.committed() : groups.delete(group)))
      return {}
    })
    broker.peers.serve(messages.checkQueue, async ({ group }) => {
      const groups = await this.#groupsWith(group)
      check(group, groups.creationFault(group))
      return { isNew: groups.group(group) === undefined }
    })
  }

  async #groupsWith(group: string): Promise<ShareGroups> {
    const shard = await this.#groups.shardOf(group)
    if (typeof shard === 'string') throw noCoordinator(group)
    return shard.shares
  }

  /** Returns every partition of the group's topics, in their order. */
  #sharesOf(groups: ShareGroups, { group, topic, cursor }: Subject): Share[] {
    const { image } = this.#broker.clusterView
    const kept = groups.group(group)
    if (kept === undefined && topic === undefined) throw unknownQueue(group)
    const ids = new Set(kept?.shares.values().map(({ key }) => key.topicId))
    const begun = [...ids].flatMap(id => image.topicById(id)?.name ?? []).sort()
    // A topic that was deleted and created again has no state before its first fetch.
    const isOwn = begun.length === 0 || hasSubscription(image, group)
    const names = topic !== undefined ? [topic] : isOwn ? [topicOfQueue(image, group)] : begun
    const topics = names.flatMap(name => image.topic(name) ?? [])
    return topics.flatMap(({ id: topicId, name, rows }) =>
      Array.from(rows, (_, partition) => {
        const key = { group, topicId, partition }
        const state = cursor === undefined ? groups.share(key)?.state : stateAt(cursor[partition] ?? 0)
        return { ...key, topic: name, next: state?.progress.nextOffset ?? null, state: state ?? NO_JOBS }
      }),
    )
  }

  #moment({ group, topicId, partition }: GroupPosition, logStart = 0): Moment {
    const { clusterView, expiryClock } = this.#broker
    const partitions = clusterView.image.topicById(topicId)?.rows.length ?? 1
    const rules = rulesOfPartition(shareRulesOf(clusterView.image.cluster, group), partitions, partition)
    return { rules, now: expiryClock.epoch(), logStart }
  }

  #logsOf(shares: readonly Share[], censuses: readonly Census[] = []): Promise<(messages.LogFacts | null)[]> {
    const items = shares.map((share, i) => ({
      ...positionOf(share),
      firstAvailable: censuses[i]?.firstAvailable ?? null,
    }))
    return this.#askLeaders(messages.inspectLogs, items)
  }

  /** Resolves with the age of the oldest blocked job of each partition that has one. */
  async #blockedAges(shares: readonly Share[], censuses: readonly Census[]): Promise<Map<Share, number>> {
    const blocked = shares.flatMap((share, i) => (censuses[i]!.firstBlocked === null ? [] : { share, i }))
    const items = blocked.map(({ share, i }) => ({
      ...positionOf(share),
      firstAvailable: censuses[i]!.firstBlocked,
    }))
    const logs = await this.#askLeaders(messages.inspectLogs, items)
    return new Map(blocked.map(({ share }, i) => [share, logs[i]?.ageMs ?? 0]))
  }

  /** Asks once. Null: the partition has no leader that responds in time. */
  async #askLeaders<Item extends GroupPosition, Result>(
    message: PeerMessage<Item[], (Result | null)[]>,
    items: NoInfer<Item>[],
  ): Promise<(Result | null)[]> {
    const { peerClient, clock } = this.#broker
    const results = new Map<Item, Result | null>()
    const asking = Array.from(
      Map.groupBy(items, item => peerClient.leaderOf(item)),
      async ([leader, own]) => {
        if (typeof leader !== 'number') return
        const response = await within(
          peerClient.ask(leader, message, own),
          timeoutOf(clock, LEADER_TIMEOUT_MS),
          clock,
          null,
        )
        for (const [i, result] of response?.entries() ?? []) results.set(own[i]!, result)
      },
    )
    await Promise.all(asking)
    return items.map(item => results.get(item) ?? null)
  }

  async #describe(subject: Subject): Promise<ResponseIn<typeof messages.describeQueue>> {
    const { group } = subject
    const groups = await this.#groupsWith(group)
    const shares = this.#sharesOf(groups, subject)
    // Counted before the wait, so that they belong to the offsets from which the leaders count on.
    const censuses = shares.map(share => new Census(share.state, this.#moment(share)))
    const dyingJobs = shares.flatMap((share, i) => dyingJobsOf(share, censuses[i]!))
    const workers = workersIn(
      censuses,
      groups.group(group)?.members.keys() ?? [],
      this.#broker.expiryClock.epoch(),
    )
    const [logs, blockedAges] = await Promise.all([
      this.#logsOf(shares, censuses),
      this.#blockedAges(shares, censuses),
    ])

    const isCoordinatorFull = this.#groups.shareStore.roomOf(groups.group(group)) < JOB_BYTES
    const partitions = shares.map((share, i) => {
      const log = logs[i] ?? null
      const { start } = censuses[i]!
      const hasLostJobs = log !== null && log.start > start
      const census = hasLostJobs ? new Census(share.state, this.#moment(share, log.start)) : censuses[i]!
      const oldestBlockedMs = blockedAges.get(share) ?? 0
      return { ...partitionOf(share, census, start, log, isCoordinatorFull), oldestBlockedMs }
    })
    check(group, await groups.committed())
    return {
      coordinator: this.#broker.clusterView.brokerId,
      isCoordinatorFull,
      workers: withIdle(workers, logs),
      partitions,
      ...(dyingJobs.length > 0 && { dyingJobs }),
    }
  }

  async #jobs(request: JobsRequest): Promise<Listed> {
    const { group, partition, limit, topics } = request
    const groups = await this.#groupsWith(group)
    const jobs: JobView[] = []
    let lacks: Listed['lacks']
    for (const share of this.#sharesOf(groups, request)) {
      if (jobs.length > limit) break
      const isWanted = (partition ?? share.partition) === share.partition && topics.includes(share.topic)
      if (!isWanted) continue
      const own = await this.#jobsIn(share, request, limit + 1 - jobs.length)
      jobs.push(...own.jobs)
      if (lacks !== 'jobs') lacks = own.lacks ?? lacks
    }
    check(group, await groups.committed())
    return { jobs: jobs.slice(0, limit), hasMore: jobs.length > limit, ...(lacks && { lacks }) }
  }

  async #jobsIn(
    share: Share,
    { state: wanted, from, readable }: JobsRequest,
    max: number,
  ): Promise<Omit<Listed, 'hasMore'>> {
    const { state, topic, partition } = share
    const [log] = await this.#logsOf([share])
    const moment = this.#moment(share, log?.start)
    const tally = JobTally.at(state, moment)
    const mayRead = readable.includes(topic)
    const viewOf = (offset: number, standing: JobState, job: Job = NEW_JOB): JobView => ({
      topic,
      partition,
      offset,
      state: standing,
      sentAt: null,
      deliveryCount: job.deliveryCount,
      worker: job.state === 'acquired' && standing === 'running' ? job.owner.name : null,
      runningSince: (job.state === 'acquired' && standing === 'running' && job.owner.since) || null,
      until: standing !== 'dying' && timeOf(job) > moment.now ? timeOf(job) : null,
      failure: job.cause === 'none' ? null : failureText(mayRead ? job : { ...job, reason: '' }),
      record: null,
    })

    const jobs = new Map<number, JobView>()
    for (const offset of tally.list(wanted == null ? LISTED : [wanted], from, max))
      jobs.set(offset, viewOf(offset, tally.standingOf(offset) as JobState, state.jobs.get(offset)))
    const peek = {
      ...positionOf(share),
      next: share.next === null ? null : state.progress.nextOffset,
      offsets: [...jobs.keys()],
      from,
      unmet: (wanted ?? 'available') === 'available' ? max - jobs.size : 0,
      removed: [...state.progress.removed],
      mayPause: true as const,
    }
    const records = await this.#peek(topic, peek)
    if (records === null && peek.unmet + jobs.size > 0)
      return { jobs: [...jobs.values()], lacks: peek.unmet > 0 ? 'jobs' : 'records' }
    for (const [offset, record] of records ?? [])
      jobs.set(offset, {
        ...(jobs.get(offset) ?? viewOf(offset, 'available')),
        sentAt: record.timestamp,
        record: mayRead ? record : null,
      })
    return { jobs: [...jobs.values()] }
  }

  /** Asks the leader again wherever it has paused. Throws if that cannot be done in time, since a short list passes for a whole one. Null: it is silent. */
  async #peek(topic: string, first: Peek): Promise<[number, ShownRecord][] | null> {
    const { clock } = this.#broker
    const end = clock.monotonic() + PEEK_TIMEOUT_MS
    const found: [number, ShownRecord][] = []
    for (let asked = first; ;) {
      const peeked = await this.#peekOnce(asked, end)
      if (peeked === null && asked === first) return null
      if (peeked === null) throw noLeader(topic, first.partition)
      const records = peeked.filter((one): one is [number, ShownRecord] => one[1] !== null)
      found.push(...records)
      if (records.length === peeked.length) return found
      asked = restOf(asked, records, peeked.at(-1)![0])
      if (clock.monotonic() >= end)
        throw new DmqError(
          'SEARCH_INCOMPLETE',
          `${topic}-${first.partition} was read only up to offset ${peeked.at(-1)![0]} in ${PEEK_TIMEOUT_MS} ms. List fewer jobs, or those from that offset on`,
        )
    }
  }

  /** Throws if the bucket hides jobs that the list should have. Null: those that the coordinator knows are shown without their records. */
  async #peekOnce(asked: Peek, end: number): Promise<ResponseIn<typeof messages.peekRecords>[number]> {
    const { clock } = this.#broker
    for (; ; await sleep(clock, BUCKET_RETRY_MS)) {
      const [peeked] = await this.#askLeaders(messages.peekRecords, [asked])
      if (peeked != null) return peeked
      const trouble = await within(bucketTroubleOf(this.#broker, asked), LEADER_TIMEOUT_MS, clock, null)
      if (trouble?.isLoading && clock.monotonic() < end) continue
      if (trouble !== null && asked.unmet > 0) throw trouble.error
      // The records may have been loaded between the two requests.
      return (trouble === null && (await this.#askLeaders(messages.peekRecords, [asked]))[0]) || null
    }
  }

  async #unfinished(subject: Subject): Promise<ResponseIn<typeof messages.listUnfinished>> {
    const groups = await this.#groupsWith(subject.group)
    // A dead letter that was dropped under the lock of a redrive must not be found, and bring its job back.
    const isOfLetters = isRedriveGroup(subject.group)
    const partitions = this.#sharesOf(groups, subject).map(({ state: { progress, jobs } }) => ({
      next: progress.nextOffset,
      removed: [...progress.removed],
      ranges: rangesIn(isOfLetters ? jobs.keys().filter(at => !isFinal(jobs.get(at)!.cause)) : jobs.keys()),
    }))
    check(subject.group, await groups.committed())
    return partitions
  }

  async #start(
    request: RequestIn<typeof messages.startQueue>,
  ): Promise<ResponseIn<typeof messages.startQueue>> {
    const { group, movesToEnd } = request
    const groups = await this.#groupsWith(group)
    const isMoved = (share: GroupPosition): boolean =>
      movesToEnd === 'all' || (movesToEnd === 'new' && groups.share(share) === undefined)
    const shares = this.#sharesOf(groups, request).filter(isMoved)
    const logs = await this.#logsOf(shares)
    const resets = shares.flatMap((share, i) => {
      const { topic, topicId, partition } = share
      const log = logs[i]
      if (log == null) throw noLeader(topic, partition)
      return isMoved(share) ? { topicId, partition, leaderEpoch: log.leaderEpoch, next: log.end } : []
    })
    const dropped = movesToEnd === 'all' && shares.map((share, i) => this.#droppedIn(groups, share, logs[i]!))
    check(group, await groups.reset(group, resets))
    return dropped ? { dropped } : {}
  }

  /** Counts the jobs that a reset drops now. Workers have gone on since the leader has told of its log. */
  #droppedIn(groups: ShareGroups, asked: Share, log: messages.LogFacts): QueuePartition {
    const share = { ...asked, state: groups.share(asked)?.state ?? NO_JOBS }
    const census = new Census(share.state, this.#moment(share, log.start))
    const metSince = Math.max(0, share.state.progress.nextOffset - log.next)
    const partition = partitionOf(
      share,
      census,
      census.start,
      { ...log, unmet: Math.max(0, log.unmet - metSince) },
      false,
    )
    const others = census.running.filter(job => isFinal(job.cause)).length
    return { ...partition, running: partition.running - others, lag: partition.lag - others }
  }
}

/** A subscription has met all records before its cursor, and none of them is unfinished in the topic. */
function stateAt(nextOffset: number): ShareState {
  return new ShareState({ progress: { ...NO_PROGRESS, nextOffset }, ranges: [] })
}

/** Returns what is left of a peek that has paused at an offset. Its `offsets` rise, and lie before all records that the group has not met. */
function restOf(asked: Peek, records: readonly [number, ShownRecord][], pausedAt: number): Peek {
  const named = new Set(asked.offsets)
  return {
    ...asked,
    offsets: asked.offsets.filter(offset => offset >= pausedAt),
    from: Math.max(asked.from, pausedAt),
    unmet: asked.unmet - records.filter(([offset]) => !named.has(offset)).length,
  }
}

export function rangesIn(offsets: Iterable<number>): [first: number, end: number][] {
  const ranges: [number, number][] = []
  for (const offset of Float64Array.from(offsets).sort()) {
    const last = ranges.at(-1)
    if (last?.[1] === offset) last[1] += 1
    else ranges.push([offset, offset + 1])
  }
  return ranges
}

function dyingJobsOf({ topic, partition, state }: Share, { dyingOffsets }: Census): DyingJobs | [] {
  const offsets: number[] = []
  let since = Number.POSITIVE_INFINITY
  for (const offset of dyingOffsets) {
    const job = state.jobs.get(offset)!
    if (job.state !== 'dead') continue
    offsets.push(offset)
    since = Math.min(since, job.diedAt)
  }
  return offsets.length === 0 ? [] : { topic, partition, ranges: rangesIn(offsets), since }
}

function positionOf({ group, topicId, partition, next }: GroupPosition): GroupPosition {
  return { group, topicId, partition, next }
}

function partitionOf(
  share: Share,
  census: Census,
  start: number,
  log: messages.LogFacts | null,
  isCoordinatorFull: boolean,
): QueuePartition {
  const { topic, partition, state, next } = share
  const { deleted, ...counts } = census.counts
  const { removed, heldUntil, finished, failed } = state.progress
  const removedUnmet = removed.filter(offset => offset >= (log?.start ?? 0)).length
  counts.available += Math.max(0, (log?.unmet ?? 0) - removedUnmet)
  // The leader counts them only at its next fetch.
  const deletedUnmet =
    next === null || log === null
      ? 0
      : Math.max(0, log.start - state.progress.nextOffset - (removed.length - removedUnmet))
  return {
    topic,
    partition,
    ...counts,
    lag: Object.values(counts).reduce((sum, count) => sum + count),
    deleted: state.progress.deleted + deleted + deletedUnmet,
    oldestAvailableMs: counts.available === 0 ? 0 : (log?.ageMs ?? 0),
    oldestRunningMs: census.oldestRunningMs,
    start: next === null ? (log?.next ?? null) : Math.max(start, log?.start ?? 0),
    end: log?.end ?? null,
    unfinished: state.jobs.size,
    // While there is memory, the leader's own limit rises with each write.
    unfinishedMax: (isCoordinatorFull || log?.isFull ? log?.unfinishedMax : null) ?? UNFINISHED_MAX,
    isolated: census.isolated,
    limitedBy: census.limitedBy,
    heldUntil: census.limitedBy === 'hold' ? heldUntil : null,
    finished,
    failed,
    longestLine: census.longestLine,
    isLeaderFull: log?.isFull ?? false,
    waitsForTransaction: log?.waitsForTransaction ?? false,
    letterFault: counts.dying === 0 ? null : (log?.letterFault ?? null),
  }
}

type Workers = Map<string, QueueView['workers'][number]>

function workersIn(censuses: readonly Census[], members: Iterable<string>, now: number): Workers {
  const workers: Workers = new Map()
  for (const name of members) workers.set(`kafka ${name}`, { name, protocol: 'kafka', running: 0 })
  for (const { running } of censuses)
    for (const { owner, lockExpiresAt } of running) {
      if (lockExpiresAt <= now) continue
      const protocol = owner.isSession ? 'kafka' : 'http'
      const worker = workers.get(`${protocol} ${owner.name}`) ?? { name: owner.name, protocol, running: 0 }
      worker.running += 1
      workers.set(`${protocol} ${owner.name}`, worker)
    }
  return workers
}

/** Where there are too many to list, the idle ones are left out. */
function withIdle(workers: Workers, logs: readonly (messages.LogFacts | null)[]): QueueView['workers'] {
  for (const name of logs.flatMap(log => log?.idleWorkers ?? []))
    if (!workers.has(`http ${name}`)) workers.set(`http ${name}`, { name, protocol: 'http', running: 0 })
  return [...workers.values()].slice(0, WORKERS_MAX).sort((a, b) => (a.name < b.name ? -1 : 1))
}

function check(group: string, fault: Awaited<ReturnType<ShareGroups['reset']>>): void {
  switch (fault) {
    case null:
      return
    case 'GROUP_ID_NOT_FOUND':
      throw new DmqError(
        'INVALID_REQUEST',
        `${group} is a consumer group, so no queue can have this name. Choose another one, or delete the group`,
      )
    case 'POLICY_VIOLATION':
      throw new DmqError(
        'INVALID_REQUEST',
        `the coordinator of ${group} has as many groups as it may. Delete some, or give it more --memory`,
      )
    default:
      throw noCoordinator(group)
  }
}

export function noLeader(topic: string, partition: number): DmqError {
  return new DmqError('LEADER_NOT_AVAILABLE', `${topic}-${partition} has no leader now; try again`)
}

export function noCoordinator(group: string): DmqError {
  return new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `the coordinator of the queue ${group} does not answer; try again`,
  )
}
