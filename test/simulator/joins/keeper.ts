import type { MemberChange } from '../../../src/metadata-node/raft/input.ts'
import type { Configuration } from '../../../src/metadata-node/raft/voters.ts'
import { encodeCommand } from '../../../src/shared/metadata/command.ts'
import { VOTERS_JOIN_BY_THEMSELVES } from '../../../src/shared/metadata/features.ts'
import { addressOf } from '../cluster/cluster.ts'
import type { Machine } from '../cluster/machine.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import type { FaultParts, MachineFaults } from '../nemesis/machine-faults.ts'
import { outcomeOf } from '../nemesis/operator.ts'
import type { VolumeFaults } from './volumes.ts'

type Parts = FaultParts & {
  readonly machines: MachineFaults
  readonly volumes: VolumeFaults
  readonly leader: () => Machine | null
}

/** The operator of a cluster that mends itself: raises the feature level and the number of voters, and removes a voter or adds it again. */
export class Keeper {
  readonly #parts: Parts
  /** Nodes for which `dmq quorum remove` or `dmq quorum add` runs. */
  readonly #wishes = new Map<number, 'out' | 'in'>()
  readonly #askedFor = new Set<string>()
  upgrades = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  wasAskedFor(uuid: string): boolean {
    return this.#askedFor.has(uuid)
  }

  /** The machines that are to vote. */
  get wanted(): Machine[] {
    return this.#parts.cluster.inService.filter(({ id }) => this.#wishes.get(id) !== 'out')
  }

  /** Starts two more servers with a longer list. The others get it when they are restarted for it, or never. */
  grow(): void {
    const { cluster, chance, machines, trace, volumes } = this.#parts
    const added = cluster.machines.filter(({ inService }) => !inService).slice(0, 2)
    if (added.length === 0 || volumes.isMajorityWiped) return
    const voters = cluster.ids.slice(0, added.at(-1)!.id)
    trace.note(0, 'operator', () => `names the voters ${voters.join(', ')}`)
    for (const machine of cluster.inService) {
      const update = (): void => {
        if (machine.voters!.length > voters.length) return
        machine.voters = voters
        cluster.kill(machine)
        machines.startLater(machine, 1)
      }
      // An empty first server with the old list could found a cluster with others that are wiped later.
      if (machine.id === 1 && machine.process?.node?.consensus.configuration == null) update()
      else if (chance.happens(0.5))
        cluster.timeline.after(chance.between(0, 10) * cluster.plan.raft.electionTimeoutMs, update)
    }
    for (const machine of added) {
      Object.assign(machine, { voters, inService: true })
      machines.startLater(machine, chance.exponential(cluster.plan.outageMs))
    }
  }

  /** Removes a voter, or adds one that is out. */
  toggle({ id }: Machine): void {
    const members = this.#parts.cluster.members.committed!
    const votes = members.voters.some(voter => voter.id === id)
    if (members.outgoing !== null) return
    if (votes && this.wanted.length > 2 && this.#parts.chance.happens(0.3)) this.#wishes.set(id, 'out')
    if (!votes && this.#wishes.has(id)) this.#wishes.set(id, 'in')
  }

  /** Takes the next step of what is wished, again and again. */
  attend(): void {
    const { cluster, chance, leader } = this.#parts
    cluster.timeline.after(chance.exponential(cluster.plan.raft.electionTimeoutMs), () => {
      const process = leader()?.process
      if (process?.node != null && !process.life.paused) process.life.enter('call', () => this.#step(process))
      this.attend()
    })
  }

  #step(process: MetadataProcess): void {
    const { cluster, trace, volumes } = this.#parts
    const { consensus, metadata } = process.node!
    const { proposalTimeoutMs } = cluster.plan
    if (this.upgrades && metadata.image.cluster.features['metadata.version']! < VOTERS_JOIN_BY_THEMSELVES) {
      const levels = { 'metadata.version': VOTERS_JOIN_BY_THEMSELVES }
      const command = { type: 'UpdateFeaturesCommand', time: process.clock.epoch(), levels } as const
      return void consensus
        .propose(command.type, Buffer.from(encodeCommand(command)), proposalTimeoutMs)
        .catch(() => {})
    }

    const now = consensus.configuration!
    if (consensus.status().configuration!.changing) return
    for (const [id, wish] of this.#wishes) {
      const change = this.#changeFor(cluster.machine(id), wish, now)
      if (change === null) continue
      const outcome = outcomeOf(change, now)
      if (outcome.voters.length === 0 || !volumes.canSpare([], [outcome, { ...outcome, outgoing: null }]))
        continue
      trace.note(process.nodeId, 'operator', () => `asks for ${JSON.stringify(change)}`)
      return void consensus.changeMembers(change, proposalTimeoutMs).catch(() => {})
    }
  }

  #changeFor(
    { id, drive }: Machine,
    wish: 'out' | 'in',
    { voters, learners }: Configuration,
  ): MemberChange | null {
    const votes = voters.some(voter => voter.id === id)
    const learner = learners.find(one => one.id === id)
    if (wish === 'out')
      return votes
        ? { kind: 'voters', add: [], remove: [id] }
        : learner
          ? { kind: 'removeLearner', id }
          : null
    if (votes) return null
    this.#askedFor.add(drive.uuid)
    return learner?.uuid === drive.uuid
      ? { kind: 'voters', add: [id], remove: [] }
      : { kind: 'addLearner', learner: { id, uuid: drive.uuid, ...addressOf(id) } }
  }
}
