import { decodeEntry } from '../../../src/metadata-node/consensus/entry-codec.ts'
import { sizeOf } from '../../../src/metadata-node/raft/entry.ts'
import type { VoterStatus } from '../../../src/metadata-node/raft/status.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { excused } from '../excuses.ts'
import type { StoredEntry } from './durable-log.ts'
import { same } from './ledger.ts'
import type { Look } from './look.ts'
import { isQuorum, reachedByQuorum } from './quorums.ts'
import { violated } from './violation.ts'

/** Allowance for timers that fire late, and clocks that tick coarsely. */
const LATE_MS = 60

/** Checks what a leader believes of its followers (I14), when it commits (I18), and the bound on entries without a commit (I19). */
export class ProgressInvariants {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  check(look: Look): void {
    if (look.status.role !== 'LEADER') return
    for (const member of [...look.status.voters, ...look.status.learners]) this.#match(look, member)
    this.#commitsWhatItMay(look)
    this.#boundsWhatIsOpen(look)
    this.#hearsItsMajority(look)
  }

  /** I14, and more: entries that count as matched are on the follower's device, and are the same there. */
  #match({ status, log }: Look, member: VoterStatus): void {
    const { id, uuid } = member
    // A leader sends nothing to the other disk of its own node.
    if (id === status.id && uuid !== status.uuid) return
    const match = member.match ?? 0
    const next = member.next ?? 0
    if (match < 0 || match >= next || next > status.last.index + 1)
      violated(
        'I14',
        `leader ${status.id} has match ${match} and next ${next} for node ${id}, its log ends at ${status.last.index}`,
      )

    const theirs = this.#cluster.driveOf(uuid)?.log
    if (theirs === undefined) violated('I16', `leader ${status.id} counts on drive ${uuid}, which is nowhere`)
    theirs.refresh()

    if (match === 0) return
    const entry = theirs.at(match)
    const own = log.at(match)
    if (entry !== undefined && (own === undefined || same(own, entry))) return
    if (
      excused('follower-in-later-term', theirs.hardState.term > status.term, `${uuid} in term ${status.term}`)
    )
      return
    if (entry === undefined)
      violated(
        'I14',
        `leader ${status.id} counts node ${id} up to ${match}, its device ends at ${theirs.lastIndex}`,
      )
    violated('I14', `leader ${status.id} counts entry ${match} of node ${id}, where another one is`)
  }

  /** I18: the commit rule was called everywhere it must be. */
  #commitsWhatItMay({ process, status, log }: Look): void {
    const matches = new Map(status.voters.map(({ uuid, match }) => [uuid, match ?? 0]))
    const configuration = process.node!.consensus.configuration!
    const held = reachedByQuorum(configuration, ({ uuid }) => matches.get(uuid)!)
    if (held > status.commit && log.at(held)?.term === status.term)
      violated('I18', `leader ${status.id} could commit entry ${held}, and is at ${status.commit}`)
  }

  /** T32: a leader that a majority no longer answers soon steps down. Its own stalls do not count. */
  #hearsItsMajority({ status, process }: Look): void {
    const { electionTimeoutMs, heartbeatIntervalMs } = this.#cluster.plan.raft
    const limitMs = electionTimeoutMs + 2 * heartbeatIntervalMs + LATE_MS
    const disturbedAt = Math.max(process.life.resumedAt, process.machine.clock.driftedAt)
    const isDisturbed = this.#cluster.timeline.now - disturbedAt < 4 * limitMs
    const live = status.voters
      .filter(({ contactAgeMs }) => contactAgeMs !== null && contactAgeMs <= limitMs)
      .map(({ uuid }) => uuid)
    if (
      !isQuorum(process.node!.consensus.configuration!, ({ uuid }) => live.includes(uuid)) &&
      !excused('stalled-leader-leads-on', isDisturbed, `term ${status.term}`)
    )
      violated('T32', `leader ${status.id} hears ${live.join(', ')} only, and leads on`)
  }

  /** I19: one entry may always wait for its commit. The others that wait may not exceed the limit. */
  #boundsWhatIsOpen({ status, log }: Look): void {
    const own = (entry: StoredEntry | undefined): entry is StoredEntry => entry?.term === status.term
    let bytes = 0
    let largest = 0

    for (let index = status.commit + 1; index <= log.lastIndex; index++) {
      const entry = log.at(index)
      if (!own(entry)) continue
      const size = sizeOf(decodeEntry(index, entry.record))
      bytes += size
      largest = Math.max(largest, size)
    }

    const { uncommittedBytesMax } = this.#cluster.plan.raft
    if (bytes > uncommittedBytesMax + largest)
      violated(
        'I19',
        `leader ${status.id} has ${bytes} bytes without commit, allowed are ${uncommittedBytesMax}`,
      )
  }
}
