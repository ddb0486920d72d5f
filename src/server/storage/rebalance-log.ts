import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { counted } from 'dmq-wire/base/counted'
import type { Clock } from '../../shared/io/clock.ts'
import type { OnRebalance } from '../../storage-node/coordinators/groups/group-members.ts'
import type { Rebalance, RebalanceCause } from '../../storage-node/groups/rebalance.ts'
import type { Log } from '../log/logger.ts'

const WINDOW_MS = 60_000
/** Lines in a window. A group that never settles must not use up those of the others. */
export const REBALANCE_LINES_MAX = { ofAGroup: 20, inAll: 600 } as const
/** Groups whose rebalances without a line are counted until their next line. */
const COUNTED_GROUPS_MAX = 1_000
/** Clients choose their names and reasons. */
const TEXT_MAX = 200

/** `who` names the members. */
const CAUSE_TEXTS: Readonly<Record<RebalanceCause, (who: string) => string>> = {
  joined: who => `${who} joined`,
  left: who => `${who} left`,
  removed: who => `${who} was removed by an administrator, or by group.max.size`,
  sessionExpired: who => `${who} sent no heartbeat within the session timeout`,
  rebalanceTimeout: who => `${who} did not finish the last rebalance within max.poll.interval.ms`,
  subscriptionChanged: who => `${who} changed its subscription, or the partitions that it owns`,
  leaderRejoined: who => `its leader, ${who}, joined again`,
  restarted: who => `the static ${who} restarted`,
  topicsChanged: () => 'a subscribed topic was created, deleted or got partitions',
  assignmentNotStored: () => 'the last assignment could not be stored',
  protocolChanged: () => 'only members of the classic protocol are left',
}

/** Logs each rebalance with its group and cause. Those beyond the limits are counted in the next line of their group. */
export function rebalanceLogger(log: Log, clock: Pick<Clock, 'monotonic'>): OnRebalance {
  const untoldOf = new BoundedMap<string, number>(COUNTED_GROUPS_MAX)
  let window = { endsAt: Number.NEGATIVE_INFINITY, lines: 0, linesOf: new Map<string, number>() }

  return (id, rebalance) => {
    const now = clock.monotonic()
    if (now >= window.endsAt) window = { endsAt: now + WINDOW_MS, lines: 0, linesOf: new Map() }
    const group = id.slice(0, TEXT_MAX)
    const lines = window.linesOf.get(group) ?? 0
    const untold = untoldOf.get(group) ?? 0
    if (lines >= REBALANCE_LINES_MAX.ofAGroup || window.lines >= REBALANCE_LINES_MAX.inAll)
      return void untoldOf.setNewest(group, untold + 1)

    window.lines += 1
    window.linesOf.set(group, lines + 1)
    untoldOf.delete(group)
    logRebalance(log, group, rebalance, untold)
  }
}

function logRebalance(log: Log, group: string, rebalance: Rebalance, untold: number): void {
  const { cause, generation, members } = rebalance
  const [first] = members
  const member = first && {
    memberId: first.id.slice(0, TEXT_MAX),
    clientId: first.details.clientId.slice(0, TEXT_MAX),
    host: first.details.clientHost,
  }
  const reason = rebalance.reason?.slice(0, TEXT_MAX) || undefined
  const others = members.length > 1 ? ` and ${counted(members.length - 1, 'other')}` : ''
  const who = `member ${JSON.stringify(member?.memberId)} at ${member?.host}${others}`
  const text = [
    `the group ${JSON.stringify(group)} rebalances after generation ${generation}: ${CAUSE_TEXTS[cause](who)}`,
    reason && `The client says: ${JSON.stringify(reason)}`,
    untold > 0 && `${counted(untold, 'rebalance')} before this one got no line`,
  ]
  log('info', 'group.rebalance', text.filter(Boolean).join('. '), {
    group,
    cause,
    generation,
    ...member,
    reason,
    untold,
  })
}
