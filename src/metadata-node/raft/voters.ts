import { assert } from '../../shared/base/assert.ts'
import { CHANGE_MEMBERS, type Entry, FOUND_CLUSTER, type Index, type NodeId } from './entry.ts'

/**
 * A voter is a node id with one data directory: the same id on another disk is another voter (KIP-853). The address is
 * recorded for nodes that joined later: the configuration files of the others need not name them.
 */
export type Voter = {
  readonly id: NodeId
  readonly uuid: string
  readonly host?: string
  readonly port?: number
}

/** The members as the log records them. In force from the moment the entry is appended (section 6). */
export type Configuration = {
  /** Index of the entry that brought this configuration. */
  readonly index: Index
  readonly clusterId: string
  /** Grows when a cluster is recovered from a lost majority; nodes of different epochs do not hear each other. */
  readonly recoveryEpoch: number
  readonly voters: readonly Voter[]
  /** Previous voters, while voters are exchanged: decisions need a majority of them as well. */
  readonly outgoing: readonly Voter[] | null
  /** Nodes that get the log and do not vote. One with the id of a voter is the disk that is to replace that voter's. */
  readonly learners: readonly Voter[]
  /** Nodes that an operator has removed. They do not join by themselves. */
  readonly removed?: readonly NodeId[]
}

/** The body of entry 1. */
export function encodeFounding(clusterId: string, voters: readonly Voter[]): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ clusterId, recoveryEpoch: 0, voters }))
}

export function encodeConfiguration({ index: _index, ...body }: Configuration): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(body))
}

/** The configuration that an entry brings into force, or null for entries that bring none. Throws on a malformed body. */
export function configurationOf({ index, type, data }: Entry): Configuration | null {
  if (type !== FOUND_CLUSTER && type !== CHANGE_MEMBERS) return null
  return { ...decodeConfiguration(data), index }
}

export function decodeConfiguration(data: Uint8Array): Omit<Configuration, 'index'> {
  const body = JSON.parse(new TextDecoder().decode(data)) as Partial<Configuration>
  const { clusterId, recoveryEpoch = 0, voters, outgoing = null, learners = [], removed } = body
  assert(
    typeof clusterId === 'string' && isVoterList(voters),
    'a configuration names its cluster and its voters',
  )
  assert(voters.length > 0 && outgoing?.length !== 0, 'somebody votes')
  assert((outgoing === null || isVoterList(outgoing)) && isVoterList(learners), 'a voter is an id and a uuid')
  assert(removed === undefined || removed.every(Number.isSafeInteger), 'removed nodes are named by their ids')
  return { clusterId, recoveryEpoch, voters, outgoing, learners, ...(removed && { removed }) }
}

function isVoterList(list: unknown): list is readonly Voter[] {
  return Array.isArray(list) && list.every(isVoter)
}

function isVoter(value: unknown): value is Voter {
  const { id, uuid } = (value ?? {}) as { id?: unknown; uuid?: unknown }
  return Number.isSafeInteger(id) && typeof uuid === 'string'
}

/** All disks that get the log, each once, by ascending id. */
export function membersOf(configuration: Configuration | null): Voter[] {
  if (configuration === null) return []
  const { voters, outgoing, learners } = configuration
  const all = [...voters, ...(outgoing ?? []), ...learners]
  return all.filter((one, i) => !includes(all.slice(0, i), one)).sort((a, b) => a.id - b.id)
}

/** True if the list has this node on this very disk. */
export function includes(members: readonly Voter[], { id, uuid }: Voter): boolean {
  return members.some(member => member.id === id && member.uuid === uuid)
}

/** Voters, each once, by ascending id; while voters are exchanged, the previous ones too. */
export function electorsOf(configuration: Configuration | null): Voter[] {
  return configuration === null ? [] : membersOf({ ...configuration, learners: [] })
}

/** The data directory recorded for a node, and of two the one that votes; null if it is no member. */
export function uuidOf(configuration: Configuration | null, id: NodeId): string | null {
  if (configuration === null) return null
  const { voters, outgoing, learners } = configuration
  const isIt = (member: Voter): boolean => member.id === id
  return (voters.find(isIt) ?? outgoing?.find(isIt) ?? learners.find(isIt))?.uuid ?? null
}

/**
 * The configurations of the log, oldest first. The last one is in force, committed or not; when its entry is cut off, the
 * one before it is in force again.
 */
export class Configurations {
  #list: Configuration[]

  constructor(list: readonly Configuration[]) {
    this.#list = [...list]
  }

  get current(): Configuration | null {
    return this.#list.at(-1) ?? null
  }

  /** The configuration in force if the log ended with `index`. */
  at(index: Index): Configuration | null {
    return this.#list.findLast(configuration => configuration.index <= index) ?? null
  }

  /** The data directory that was recorded last for a node, whether it is still a member or not. */
  lastUuidOf(id: NodeId): string | null {
    const last = this.#list.findLast(configuration => uuidOf(configuration, id) !== null)
    return uuidOf(last ?? null, id)
  }

  /** True if any of them has this disk as a voter. */
  hasHad(voter: Voter): boolean {
    return this.#list.some(configuration => includes(electorsOf(configuration), voter))
  }

  append(configuration: Configuration): void {
    assert(configuration.index > (this.current?.index ?? 0), 'configurations come in the order of the log')
    this.#list.push(configuration)
  }

  truncate(from: Index): void {
    this.#list = this.#list.filter(({ index }) => index < from)
  }

  /** Forgets configurations older than the one in force at `index`. */
  compact(index: Index): void {
    const first = this.#list.findLastIndex(configuration => configuration.index <= index)
    if (first > 0) this.#list = this.#list.slice(first)
  }
}
