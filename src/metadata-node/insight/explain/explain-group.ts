import { counted } from 'dmq-wire/base/counted'
import { durationText } from '../../../shared/base/duration.ts'
import type { Loss } from '../../../shared/protocol/rest/group-schemas.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'
import { retentionFindings } from './retention-findings.ts'

/** A partition lags when a record has waited for longer than this. Consumers take many records at a time, and commit now and then. */
const PATIENCE_MS = 60_000
/** An open transaction is told sooner: many end by their timeout after a minute. */
const TRANSACTION_PATIENCE_MS = 10_000
const PARTITIONS_TOLD = 20

/** A consumer group, as its coordinator and the leaders of its partitions know it. */
export type KnownGroup = {
  readonly groupId: string
  /** Kafka's name of the state, such as `Stable`. */
  readonly state: string
  readonly members: readonly KnownMember[]
  readonly offsets: readonly KnownOffset[]
  readonly losses?: readonly Loss[]
  /** Partitions of its topics for which it has no offset. Their lag is not known. */
  readonly uncommitted: number
  /** Epoch milliseconds. */
  readonly now: number
}

type KnownMember = {
  readonly memberId: string
  readonly clientId: string
  readonly host: string
  /** A rebalance is under way, and waits for this member. */
  readonly isAwaited: boolean
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

type KnownOffset = {
  readonly topic: string
  readonly partition: number
  readonly committedAt: number
  /** Records after the committed offset; null: no leader has told. */
  readonly lag: number | null
  /** Age of the first record after the committed offset, in milliseconds; null: no leader has told. */
  readonly lagMs: number | null
  readonly retentionUsed?: number | null
  readonly waitsForTransaction?: boolean
}

/** Says why a group stands still or lags, or that it keeps up. `whyNoLeader` explains a partition without a leader. */
export function explainGroup(
  group: KnownGroup,
  whyNoLeader: (topic: string, partition: number) => readonly Finding[],
): Finding[] {
  const findings = [
    ...(group.members.length === 0 ? [nobodyReads(group)] : rebalancing(group)),
    ...group.offsets
      .filter(({ lag }) => lag === null)
      .flatMap(each => whyNoLeader(each.topic, each.partition))
      // HEALTHY: there is a leader, but it has just begun to lead and does not know its end offset yet.
      .filter(({ code }) => code !== 'HEALTHY'),
    ...(group.members.length === 0 ? [] : lagging(group)),
  ]
  const ofRetention = retentionFindings(group.groupId, group.losses ?? [], group.offsets)
  if (ofRetention.length > 0) return [...ofRetention, ...findings.filter(({ code }) => code !== 'HEALTHY')]
  return findings.length > 0 ? findings : [keepsUp(group)]
}

function keepsUp({ groupId, members, offsets, uncommitted }: KnownGroup): Finding {
  const read = `${counted(members.length, 'member')} ${members.length === 1 ? 'reads' : 'read'}`
  return finding(
    'HEALTHY',
    `group ${groupId} keeps up: ${read} ${counted(offsets.length, 'partition')}${notCounting(uncommitted)}`,
  )
}

function notCounting(uncommitted: number): string {
  return uncommitted === 0 ? '' : `, not counting ${counted(uncommitted, 'partition')} without a commit`
}

function nobodyReads({ groupId, offsets, uncommitted }: KnownGroup): Finding {
  const waiting = offsets.reduce((sum, { lag }) => sum + (lag ?? 0), 0)
  const last = Math.max(...offsets.map(({ committedAt }) => committedAt))
  const leftOut = notCounting(uncommitted)
  if (offsets.length === 0)
    return finding('HEALTHY', `group ${groupId} has no members, and has committed nothing`)
  if (offsets.every(({ lag }) => lag === 0))
    return finding('HEALTHY', `group ${groupId} has no members, and nothing left to read${leftOut}`)

  const behind = waiting === 0 ? 'its lag is not known' : `is behind by ${counted(waiting, 'record')}`
  return finding('NOBODY_READS', `group ${groupId} has no members, and ${behind}${leftOut}`, {
    since: last,
    remedy: 'start its consumers; if they have ended, their logs say why',
  })
}

/** Explains a rebalance. Whether members can go on reading during it depends on their assignor. */
function rebalancing({ groupId, state, members }: KnownGroup): Finding[] {
  if (state === 'Stable') return []

  const awaited = members.filter(({ isAwaited }) => isAwaited)
  const because = awaited.map(member =>
    finding('MEMBER_AWAITED', `it waits for ${nameOf(member)}`, {
      remedy:
        'look at that process: it answers when it has processed the records that it has, and is removed from the group after its max.poll.interval.ms',
    }),
  )

  const what =
    state === 'Reconciling'
      ? `group ${groupId} hands partitions over, and goes on reading the others`
      : `group ${groupId} is rebalancing, and may read nothing until that is done`
  return [finding('REBALANCING', what, { because })]
}

function lagging(group: KnownGroup): Finding[] {
  const late = group.offsets
    .filter(
      ({ lag, lagMs, waitsForTransaction }) =>
        (lag ?? 0) > 0 && (lagMs ?? 0) > (waitsForTransaction ? TRANSACTION_PATIENCE_MS : PATIENCE_MS),
    )
    .sort((a, b) => b.lagMs! - a.lagMs!)
  const told = late.slice(0, PARTITIONS_TOLD).map(each => lags(each, group))
  const left = late.length - told.length
  return left === 0
    ? told
    : [...told, finding('LAGS', `${counted(left, 'more partition')} behind, for less time`)]
}

function lags(offset: KnownOffset, group: KnownGroup): Finding {
  const { topic, partition, lag, lagMs } = offset
  const what = `${topic}-${partition} is behind by ${counted(lag!, 'record')}, the first of them ${durationText(lagMs!)} old`
  return finding('LAGS', what, { because: [causeOfLag(offset, group)] })
}

function causeOfLag(offset: KnownOffset, { members, now }: KnownGroup): Finding {
  const { topic, partition, committedAt, waitsForTransaction } = offset
  const reader = members.find(({ assignment }) =>
    assignment.some(one => one.topic === topic && one.partitions.includes(partition)),
  )
  if (reader === undefined)
    return finding('NOBODY_READS', 'no member reads it', {
      remedy: 'check which topics its consumers subscribe to',
    })
  if (waitsForTransaction)
    return finding(
      'TRANSACTION_OPEN',
      'a transaction is open there, and read_committed consumers wait for its end',
      {
        remedy: advice`look at its producer: ${dmq('transaction list')} shows it, and ${dmq('transaction abort')} ends it`,
      },
    )
  return {
    ...commitFinding(`${nameOf(reader)} reads it`, committedAt, now),
    remedy: 'look at that process: it is slow, or one record fails again and again',
  }
}

/** A consumer that has committed within this time is slow, and not stuck. */
const COMMITS_MS = 30_000

export function commitFinding(who: string, committedAt: number | null, now: number): Finding {
  if (committedAt !== null && now - committedAt < COMMITS_MS)
    return finding('COMMITTED_LAST', `${who}, and commits, but has not caught up`)
  return finding(
    'COMMITTED_LAST',
    `${who}, and has committed nothing`,
    committedAt === null ? {} : { since: committedAt },
  )
}

function nameOf({ memberId, clientId, host }: KnownMember): string {
  return `member ${memberId} (${clientId} at ${host})`
}
