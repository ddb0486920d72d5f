import { atLeastAsUpToDate } from '../../../src/metadata-node/raft/entry.ts'
import type { Envelope } from '../../../src/metadata-node/raft/message.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

/**
 * Figure 2, "updated on stable storage before responding": everything that a message rests on is on the device by the
 * time it leaves (I17).
 */
export function checkPromise(process: MetadataProcess, { to, message }: Envelope): void {
  if (!('term' in message)) return
  if (process.membership === 'foreign')
    violated(
      'T17',
      `node ${process.nodeId} sends a ${message.type} from a drive that the cluster does not know`,
    )
  if ('preVote' in message && message.preVote) return

  const { log } = process.machine.drive
  log.refresh()
  const { hardState, last } = log
  // The node may have said this before it cut its log. Nothing rests on a message of an older term any more.
  const broken = (why: string, isMoot = hardState.term > message.term): void => {
    if (!excused('message-of-lost-term', isMoot, `node ${process.nodeId} in term ${message.term}`))
      violated(
        'I17',
        `node ${process.nodeId} sends a ${message.type} of term ${message.term} to ${to}, but ${why}`,
      )
  }

  if (hardState.term < message.term) broken(`its device has term ${hardState.term}`)
  if (message.type === 'voteReply' && message.granted && hardState.votedFor !== to)
    broken(`its device has a vote for ${hardState.votedFor}`)
  if (message.type === 'voteRequest' && hardState.votedFor !== process.nodeId)
    broken(`its device has a vote for ${hardState.votedFor}`)
  if (message.type === 'voteRequest' && !atLeastAsUpToDate(last, message.last))
    broken(
      `its device ends with entry ${last.index} of term ${last.term}, not ${message.last.index} of ${message.last.term}`,
      hardState.term > message.term || !isCandidate(process),
    )
  if (message.type === 'appendReply' && message.success && message.matched > log.lastIndex)
    broken(`acknowledges entry ${message.matched}, its device ends at ${log.lastIndex}`)
}

/**
 * Only the request of a candidate counts. A node that follows the winner of the same term may have cut its log
 * meanwhile, but its request wins nothing any more.
 */
function isCandidate({ node }: MetadataProcess): boolean {
  return node?.consensus.leadership.role === 'CANDIDATE'
}
