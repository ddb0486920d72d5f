// What the coordinator of share groups tells of them. It also keeps the name of each queue, so that no group can take that.

import { DmqError } from 'dmq-wire/base/errors'
import { timeoutOf, within } from '../../shared/io/clock.ts'
import { rulesOfPartition } from '../../shared/metadata/queue-limits.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { GroupPosition } from '../../shared/protocol/peers/queue-messages.ts'
import type { SharePartition } from '../../shared/protocol/rest/group-schemas.ts'
import type { Broker } from '../broker/broker.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { LoadedShareGroup, ShareGroups } from '../coordinators/groups/share/share-groups.ts'
import { Census } from '../shares/census.ts'
import { isFinal } from '../shares/job.ts'
import { UNFINISHED_MAX } from '../shares/share-partition.ts'
import { JOB_BYTES, NO_PROGRESS, ShareState } from '../shares/share-state.ts'

/** A leader that takes longer is left out. */
const LEADER_TIMEOUT_MS = 3_000
const NO_JOBS = new ShareState({ progress: NO_PROGRESS, ranges: [] })

type Share = GroupPosition & { readonly topic: string; readonly state: ShareState }

export function serveCoordinatorSide(broker: Broker, coordinator: GroupCoordinator): void {
  const groupsWith = async (group: string): Promise<ShareGroups> => {
    const shard = await coordinator.shardOf(group)
    if (typeof shard === 'string') throw noCoordinator(group)
    return shard.shares
  }

  broker.peers.serve(messages.reserveGroup, async ({ group, creates }) => {
    const groups = await groupsWith(group)
    const isNew = groups.group(group) === undefined
    check(group, creates ? await groups.reset(group, []) : groups.creationFault(group))
    return { isNew }
  })
  broker.peers.serve(messages.deleteShareGroup, async ({ group }) => {
    const groups = await groupsWith(group)
    check(group, await (groups.group(group) === undefined ? groups.committed() : groups.delete(group)))
    return {}
  })
  broker.peers.serve(messages.surveyGroup, async ({ group }) => {
    const groups = await groupsWith(group)
    const kept = groups.group(group)
    const facts = {
      topics: topicsOf(broker, kept).map(({ name }) => name),
      members: [...(kept?.members.keys() ?? [])],
      hasConsumed:
        kept?.shares.values().some(({ state: { ends } }) => ends.accepted.size + ends.dead.size > 0) ?? false,
    }
    check(group, await groups.committed())
    return facts
  })
  broker.peers.serve(messages.listUnfinished, async ({ group, topic }) => {
    const groups = await groupsWith(group)
    const partitions = sharesIn(groups, group, [broker.clusterView.image.topic(topic) ?? []].flat()).map(
      ({ state: { progress, jobs } }) => ({
        next: progress.nextOffset,
        removed: [...progress.removed],
        // A dead letter that was dropped under the lock of a redrive must not bring its job back.
        ranges: rangesIn(jobs.keys().filter(offset => !isFinal(jobs.get(offset)!.cause))),
      }),
    )
    check(group, await groups.committed())
    return partitions
  })
}

function topicsOf({ clusterView: { image } }: Broker, group: LoadedShareGroup | undefined): Topic[] {
  const ids = new Set(group?.shares.values().map(({ key }) => key.topicId))
  for (const { subscribedTopicNames } of group?.members.values() ?? [])
    for (const topic of subscribedTopicNames.flatMap(name => image.topic(name) ?? [])) ids.add(topic.id)
  return [...ids].flatMap(id => image.topicById(id) ?? []).sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Returns every partition of these topics, in their order. */
function sharesIn(groups: ShareGroups, group: string, topics: readonly Topic[]): Share[] {
  return topics.flatMap(({ id: topicId, name, rows }) =>
    Array.from(rows, (_, partition) => {
      const key = { group, topicId, partition }
      const state = groups.share(key)?.state
      return { ...key, topic: name, next: state?.progress.nextOffset ?? null, state: state ?? NO_JOBS }
    }),
  )
}

/** Counts the records of a group that this node coordinates. The leaders add those that it has not met. */
export async function partitionsOfGroup(
  broker: Broker,
  coordinator: GroupCoordinator,
  group: LoadedShareGroup,
): Promise<SharePartition[]> {
  const { clusterView, expiryClock, peerClient, clock } = broker
  const shard = await coordinator.shardOf(group.id)
  if (typeof shard === 'string') throw noCoordinator(group.id)
  const shares = sharesIn(shard.shares, group.id, topicsOf(broker, group))
  const censusOf = ({ topicId, partition, state }: Share, logStart: number): Census => {
    const partitions = clusterView.image.topicById(topicId)?.rows.length ?? 1
    const rules = rulesOfPartition(shareRulesOf(clusterView.image.cluster, group.id), partitions, partition)
    return new Census(state, { rules, now: expiryClock.epoch(), logStart })
  }
  // Counted before the wait, so that they belong to the offsets from which the leaders count on.
  const censuses = shares.map(share => censusOf(share, 0))
  const asking = peerClient.askLeaders(
    shares.map(({ topicId, partition, next }, i) => ({
      group: group.id,
      topicId,
      partition,
      next,
      firstAvailable: censuses[i]!.firstAvailable,
    })),
    {
      message: messages.inspectLogs,
      requestOf: own => own,
      resultsOf: facts => facts.map(one => one ?? UNKNOWN),
      ifDeleted: UNKNOWN,
      timeoutMs: 0,
      isPartial: true,
    },
  )
  const logs = await within(asking, timeoutOf(clock, LEADER_TIMEOUT_MS), clock, [])

  const isFull = coordinator.shareStore.spaceOf(group) < JOB_BYTES
  const partitions = shares.map((share, i) => {
    const log = logs[i] === UNKNOWN ? undefined : logs[i]
    const { start } = censuses[i]!
    return partitionOf(
      share,
      log && log.start > start ? censusOf(share, log.start) : censuses[i]!,
      start,
      log,
      isFull,
    )
  })
  check(group.id, await shard.shares.committed())
  return partitions
}

function partitionOf(
  { topic, partition, state, next }: Share,
  census: Census,
  start: number,
  log: messages.LogFacts | undefined,
  isCoordinatorFull: boolean,
): SharePartition {
  const { deleted, ...counts } = census.counts
  const { removed, nextOffset } = state.progress
  const removedUnmet = removed.filter(offset => offset >= (log?.start ?? 0)).length
  counts.available += Math.max(0, (log?.unmet ?? 0) - removedUnmet)
  // The leader counts them only at its next fetch.
  const deletedUnmet =
    next === null || log === undefined
      ? 0
      : Math.max(0, log.start - nextOffset - (removed.length - removedUnmet))
  return {
    topic,
    partition,
    ...counts,
    lag: Object.values(counts).reduce((sum, count) => sum + count),
    deleted: state.progress.deleted + deleted + deletedUnmet,
    oldestAvailableMs: counts.available === 0 ? 0 : (log?.ageMs ?? 0),
    start: next === null ? (log?.next ?? null) : Math.max(start, log?.start ?? 0),
    end: log?.end ?? null,
    unfinished: state.jobs.size,
    // While there is memory, the leader's own limit rises with each write.
    unfinishedMax: (isCoordinatorFull || log?.isFull ? log?.unfinishedMax : null) ?? UNFINISHED_MAX,
    waitsForTransaction: log?.waitsForTransaction ?? false,
    letterFault: counts.dying === 0 ? null : (log?.letterFault ?? null),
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

export function noCoordinator(group: string): DmqError {
  return new DmqError('COORDINATOR_NOT_AVAILABLE', `the coordinator of ${group} does not answer; try again`)
}
