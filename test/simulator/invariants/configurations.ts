import { type Configuration, electorsOf } from '../../../src/metadata-node/raft/voters.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { excused } from '../excuses.ts'
import type { DurableLog } from './durable-log.ts'
import type { Ledger } from './ledger.ts'
import type { Look } from './look.ts'
import { changesOneSet, isQuorum } from './quorums.ts'
import { violated } from './violation.ts'

/** Checks which nodes vote: configurations change one at a time (I9), the last one in the log is in force (I16), and its quorum wins elections (I1). */
export class ConfigurationInvariants {
  readonly #cluster: Cluster
  readonly #ledger: Ledger
  /** Data directories that some log names, or named, as those of voters. */
  readonly #everVoters = new Set<string>()
  /** The configuration that each process took to be in force when it was last at rest. */
  readonly #before = new WeakMap<MetadataProcess, Configuration | null>()

  constructor(cluster: Cluster, ledger: Ledger) {
    this.#cluster = cluster
    this.#ledger = ledger
  }

  /** Must come after every other check of this look. */
  check(look: Look): void {
    const { process, status } = look
    const configuration = process.node!.consensus.configuration
    if (status.role === 'LEADER') this.#mayLead(configuration!, look)
    if (this.#before.get(process) === configuration) return
    this.#before.set(process, configuration)
    if (configuration !== null) this.#cluster.members.noted(configuration)
  }

  /**
   * T14: a leader that is no member any more leads only until that is committed. A learner may lead when the others cannot do
   * without it: it leads only until what it has is committed.
   */
  #mayLead({ index, voters, outgoing, learners }: Configuration, { status }: Look): void {
    const { id, uuid, commit, term } = status
    if (outgoing !== null || index > commit || voters.some(voter => voter.uuid === uuid)) return
    const isNeeded =
      learners.some(learner => learner.uuid === uuid) && this.#ledger.at(commit)?.entry.term !== term
    if (excused('learner-leads', isNeeded, `term ${term}`)) return
    violated('T14', `node ${id} leads, and configuration ${index}, which is committed, is without it`)
  }

  /**
   * Returns the configurations that a commit of this step may rest on: the last one on the device, whatever the node
   * says; and those that the node has appended since, or had before the step, if they are later.
   */
  inForce({ process, log }: Look): Configuration[] {
    const stored = log.configurations.at(-1)
    const believed = [process.node!.consensus.configuration, this.#before.get(process) ?? null]
    const later = believed.filter(one => one !== null && one.index > (stored?.index ?? 0))
    return [...(stored === undefined ? [] : [stored]), ...(later as Configuration[])]
  }

  /**
   * I9: when one configuration follows another in a log, any two of their quorums share a member, and the first one was
   * committed before there was a second.
   */
  added(log: DurableLog): void {
    const [before, after] = log.configurations.slice(-2)
    for (const { uuid } of electorsOf(log.configurations.at(-1) ?? null)) this.#everVoters.add(uuid)
    if (before === undefined || after === undefined || after.index !== log.lastIndex) return
    if (!changesOneSet(before, after))
      violated('I9', `configuration ${show(after)} follows ${show(before)}: too far in one step`)
    if (before.index > (this.#cluster.members.committed?.index ?? 0))
      violated('I9', `configuration ${show(after)} follows ${show(before)}, which is not committed`)
  }

  /** I16: while nothing is on its way to the device, the last configuration there is in force. */
  rests({ process, log }: Look): void {
    const stored = log.configurations.at(-1)
    const believed = process.node!.consensus.configuration
    if (stored === undefined || believed === null) {
      if ((stored ?? null) !== believed)
        violated('I16', `node ${process.nodeId} takes ${believed && show(believed)} to be in force`)
      return
    }
    if (stored.index !== believed.index || show(stored) !== show(believed))
      violated(
        'I16',
        `node ${process.nodeId} takes ${show(believed)} to be in force, its log says ${show(stored)}`,
      )
  }

  /** I1: each device of a quorum has the vote for this leader, or a later term. */
  elected(look: Look): void {
    const { id, term } = look.status
    for (const log of this.#cluster.logs) log.refresh()
    const voted = (uuid: string): boolean => {
      const state = this.#cluster.driveOf(uuid)?.log.hardState
      return state !== undefined && (state.term > term || (state.term === term && state.votedFor === id))
    }
    const stored = look.log.configurations.at(-1)
    if (stored === undefined || !isQuorum(stored, ({ uuid }) => voted(uuid)))
      violated('I1', `node ${id} leads term ${term}, but no quorum of ${stored && show(stored)} voted for it`)
    if (!this.#everVoters.has(look.status.uuid))
      violated('T13', `node ${id} leads term ${term}, and nobody ever counted on its vote`)
  }
}

export function show(configuration: Configuration): string {
  const { index, voters, outgoing, learners } = configuration
  const set = (members: Configuration['voters']) => members.map(({ id, uuid }) => `${id}@${uuid}`).join(' ')
  const leaving = outgoing === null ? '' : `, leaving ${set(outgoing)}`
  const learning = learners.length === 0 ? '' : `, learning ${set(learners)}`
  return `${index}: ${set(voters)}${leaving}${learning}`
}
