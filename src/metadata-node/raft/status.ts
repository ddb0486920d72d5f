import type { Core } from './core.ts'
import type { Counters } from './counters.ts'
import type { EntryId, Index, Milliseconds, NodeId, Term } from './entry.ts'
import { awaited } from './founding.ts'
import { waitText } from './newcomers.ts'
import { type QuorumHealth, quorumHealthOf } from './quorum-health.ts'
import type { SnapshotId } from './snapshot.ts'
import { type Configuration, electorsOf, type Voter } from './voters.ts'

export type RoleName = 'FOUNDING' | 'FOLLOWER' | 'CANDIDATE' | 'LEADER'

/** A node and its leader, as far as the node knows. */
export type Status = {
  readonly id: NodeId
  /** UUID of this data directory. */
  readonly uuid: string
  readonly role: RoleName
  readonly term: Term
  readonly leader: NodeId | null
  readonly clusterId: string | null
  readonly recoveryEpoch: number
  readonly commit: Index
  readonly applied: Index
  readonly durable: Index
  readonly last: EntryId
  /** Index of the first entry that is still in this node's log. */
  readonly first: Index
  readonly snapshot: SnapshotId | null
  /** Index of the entry that brought the present members; `changing` until that change is complete. */
  readonly configuration: { readonly index: Index; readonly changing: boolean } | null
  readonly voters: readonly VoterStatus[]
  readonly learners: readonly VoterStatus[]
  /** The node that leadership is being handed to. */
  readonly transferTo: NodeId | null
  /** While founding: voters that have not said yet that they are empty. */
  readonly awaited: readonly NodeId[]
  /** While founding: voters that answered, and why their answer does not count. */
  readonly objections: ReadonlyMap<NodeId, string>
  /** Why this node does not vote, as a leader has told it; null: it was told nothing, or votes. */
  readonly joining: string | null
  /** On a leader: nodes that ask to join, and what each waits for. */
  readonly newcomers: readonly { readonly id: NodeId; readonly waitsFor: string }[]
  readonly health: QuorumHealth
  readonly counters: Readonly<Counters>
}

/**
 * Status of a member. Only a leader knows `match`, `next` and `contactAgeMs`. `known`: the member has told the leader in
 * this term where its log ends. Until then `match` is 0, and `contactAgeMs` may count from the election.
 */
export type VoterStatus = {
  readonly id: NodeId
  readonly uuid: string
  readonly host?: string
  readonly port?: number
  readonly match: Index | null
  readonly next: Index | null
  readonly known: boolean
  readonly contactAgeMs: Milliseconds | null
}

export function statusOf(core: Core, now: Milliseconds): Status {
  const { configuration } = core
  const member = (voter: Voter): VoterStatus => memberStatus(core, voter, now)

  return {
    id: core.options.id,
    uuid: core.options.uuid,
    role: roleName(core),
    term: core.term,
    leader: core.liveLeaderId(),
    clusterId: core.clusterId,
    recoveryEpoch: configuration?.recoveryEpoch ?? 0,
    commit: core.commit,
    applied: core.applied,
    durable: core.durability.durable,
    first: core.log.base.index + 1,
    last: core.log.last,
    snapshot: core.snapshot?.id ?? null,
    configuration: configuration && { index: configuration.index, changing: isChanging(core, configuration) },
    voters: electorsOf(configuration).map(member),
    learners: (configuration?.learners ?? []).map(member),
    transferTo: core.role.kind === 'leader' ? (core.role.transfer?.target ?? null) : null,
    awaited: awaited(core),
    objections: core.role.kind === 'founding' ? core.role.objections : new Map(),
    joining: core.joining.why,
    newcomers:
      core.role.kind === 'leader'
        ? core.role.newcomers.map(one => ({ id: one.id, waitsFor: waitText(core, one) }))
        : [],
    health: quorumHealthOf(core, now),
    counters: { ...core.counters },
  }
}

function isChanging(core: Core, { index, outgoing }: Configuration): boolean {
  return outgoing !== null || index > core.commit
}

const ROLE_NAMES = {
  founding: 'FOUNDING',
  follower: 'FOLLOWER',
  candidate: 'CANDIDATE',
  leader: 'LEADER',
} as const

export function roleName(core: Core): RoleName {
  return ROLE_NAMES[core.role.kind]
}

function memberStatus(core: Core, { id, uuid, host, port }: Voter, now: Milliseconds): VoterStatus {
  const member = {
    id,
    uuid,
    ...(host === undefined ? {} : { host }),
    ...(port === undefined ? {} : { port }),
  }
  if (core.role.kind === 'leader' && core.isSelf(id, uuid)) {
    return {
      ...member,
      match: core.durability.durable,
      next: core.log.lastIndex + 1,
      known: true,
      contactAgeMs: 0,
    }
  }

  // Nor does a leader know anything of the other disk of its own node.
  const progress = core.role.kind === 'leader' ? core.role.progress.of(id, uuid) : undefined
  if (progress === undefined) return { ...member, match: null, next: null, known: false, contactAgeMs: null }

  const { match, next, heard, state, contactAt } = progress
  const known = heard && (match > 0 || state !== 'probe')
  return { ...member, match, next, known, contactAgeMs: now - contactAt }
}
