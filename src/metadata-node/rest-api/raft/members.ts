import { DmqError } from 'dmq-wire/base/errors'
import type { MembersBody } from '../../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { PROTOCOL } from '../../consensus/message-codec.ts'
import { quorumView } from '../../insight/overview/quorum-view.ts'
import type { MemberChange } from '../../raft/input.ts'
import type { Voter } from '../../raft/voters.ts'
import { type Context, metadataEndpoint } from '../context.ts'

/** Changes which nodes get the log and which vote: for an operator, at the controller. */
export const handleAddMember = metadataEndpoint(routes.addMember, (context, { body, query }) =>
  change(context, changeOf(body), query.timeoutMs),
)

export const handleRemoveMember = metadataEndpoint(
  routes.removeMember,
  (context, { params: { id }, query }) => {
    const { voters = [], learners = [] } = context.consensus.configuration ?? {}
    const isIt = (member: Voter): boolean => member.id === id
    const wanted: MemberChange =
      learners.some(isIt) && !voters.some(isIt)
        ? { kind: 'removeLearner', id }
        : { kind: 'voters', add: [], remove: [id] }
    return change(context, wanted, query.timeoutMs)
  },
)

function changeOf({ nodeId, role, directoryUuid, host, port, replaces }: MembersBody): MemberChange {
  if (role === 'VOTER')
    return { kind: 'voters', add: [nodeId], remove: replaces === undefined ? [] : [replaces] }
  if (replaces !== undefined)
    throw new DmqError('INVALID_REQUEST', 'body: a learner replaces nobody; give replaces with role VOTER')
  if (directoryUuid === undefined || host === undefined || port === undefined) {
    throw new DmqError('INVALID_REQUEST', 'body: a LEARNER is added with directoryUuid, host and port')
  }
  return { kind: 'addLearner', learner: { id: nodeId, uuid: directoryUuid, host, port } }
}

async function change(context: Context, wanted: MemberChange, timeoutMs = context.timeoutMs) {
  const oldest = context.oldestProtocol()
  if (oldest !== null && oldest < PROTOCOL_OF_CHANGES) {
    throw new DmqError(
      'MEMBERSHIP_CHANGE_REFUSED',
      `a connected metadata node speaks Raft protocol ${oldest}, which knows no changes of members (this node: ` +
        `${PROTOCOL.newest}). Upgrade all metadata nodes first.`,
    )
  }
  await context.consensus.changeMembers(wanted, timeoutMs)
  return quorumView(context)
}

/** The first Raft protocol that has changes of members. Nodes with an older one could not read the log entry of a change, and would stop. */
const PROTOCOL_OF_CHANGES = 2
