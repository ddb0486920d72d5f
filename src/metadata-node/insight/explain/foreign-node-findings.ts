import { type ForeignNode, foreignNodeName } from '../../../shared/base/foreign-nodes.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'

/** `refusedBy`: a name such as `broker 101`. */
export type Refused = { readonly refusedBy: string; readonly stranger: ForeignNode }

const OF_COPY = advice`if it runs on a copy of a disk, stop it, and run ${dmq('clone')} on the copy. If the node has moved, stop the old process, and restart the others with the new address`
const OF_OTHER_CLUSTER = advice`if that is the cluster that should run here, stop the metadata nodes, move their data directories aside, and run ${dmq('recover')} with the metadata-copy of each storage node. Otherwise give that node the voters of its own cluster`

/** Returns a finding for each foreign node, however many nodes have refused it. */
export function foreignNodeFindings(all: readonly Refused[]): Finding[] {
  const byName = Map.groupBy(all, ({ stranger }) => foreignNodeName(stranger))
  return Array.from(byName, ([name, refusals]) => {
    const { id, otherClusterId, reason, kind } = refusals[0]!.stranger
    const since = Math.min(...refusals.map(({ stranger }) => stranger.since))
    if (otherClusterId !== undefined)
      return finding('OTHER_CLUSTER', `${kind} node ${id} belongs to another cluster: ${reason}`, {
        since,
        remedy: OF_OTHER_CLUSTER,
      })
    const because = refusals.map(one =>
      finding('STRANGER', `${one.refusedBy} refuses it: ${one.stranger.reason}`),
    )
    return finding('STRANGER', `a stranger has the cluster key: ${name} is refused`, {
      since,
      remedy: OF_COPY,
      because,
    })
  })
}
