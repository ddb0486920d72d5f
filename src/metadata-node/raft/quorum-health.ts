import type { Core } from './core.ts'
import type { Milliseconds } from './entry.ts'
import type { Behind } from './follower-lag.ts'
import { quorumIndex } from './quorum.ts'

/** Health of the quorum, as far as this node can tell. Fields that do not apply to the node's role are null. */
export type QuorumHealth = {
  /** On a follower: time since it heard its leader. */
  readonly leaderHeardAgeMs: Milliseconds | null
  /** On a follower: how far it is behind the leader's commit index; null until the leader has told it. */
  readonly behind: Behind | null
  /** On a leader: a quorum has answered it within this time. */
  readonly quorumHeardAgeMs: Milliseconds | null
  /** On a leader: time that entries have waited while none was committed; 0: none waits. */
  readonly stalledMs: Milliseconds | null
}

const NOWHERE: QuorumHealth = {
  leaderHeardAgeMs: null,
  behind: null,
  quorumHeardAgeMs: null,
  stalledMs: null,
}

export function quorumHealthOf(core: Core, now: Milliseconds): QuorumHealth {
  const { role } = core
  if (role.kind === 'leader') {
    const answeredAt = quorumIndex(core.configuration!, (id, uuid) =>
      core.isSelf(id, uuid) ? now : (role.progress.of(id, uuid)?.contactAt ?? 0),
    )
    const stalledMs = core.log.lastIndex > core.commit ? now - role.commitMovedAt : 0
    return { ...NOWHERE, quorumHeardAgeMs: now - answeredAt, stalledMs }
  }
  if (role.kind !== 'follower' || core.liveLeaderId() === null) return NOWHERE
  const leaderHeardAgeMs = Number.isFinite(role.leaderHeardAt) ? now - role.leaderHeardAt : null
  return { ...NOWHERE, leaderHeardAgeMs, behind: core.lag.behind(core.term, core.applied, now) }
}
