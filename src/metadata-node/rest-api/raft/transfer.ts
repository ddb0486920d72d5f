import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { quorumView } from '../../insight/overview/quorum-view.ts'
import { metadataEndpoint } from '../context.ts'

export const handleTransferLeadership = metadataEndpoint(routes.transferLeadership, async (context, call) => {
  const { nodeId, consensus, timeoutMs } = context
  const target = call.body.nodeId ?? null

  if (consensus.leadership.role !== 'LEADER')
    throw new DmqError('NOT_CONTROLLER', 'this node is not the controller')
  const voters = consensus.configuration?.voters ?? []
  if (target !== null && !voters.some(({ id }) => id === target)) {
    const known = voters.map(({ id }) => id).join(', ')
    throw new DmqError('INVALID_REQUEST', `body.nodeId: node ${target} is not a voter; voters are ${known}`)
  }
  if (target === null && voters.every(({ id }) => id === nodeId))
    throw new DmqError(
      'MEMBERSHIP_CHANGE_REFUSED',
      `node ${nodeId} is the only voter: there is no other that could take over`,
    )

  if (target === nodeId) return quorumView(context)
  if (await consensus.transfer(target, call.query.timeoutMs ?? timeoutMs)) return quorumView(context)
  throw new DmqError(
    'MEMBERSHIP_CHANGE_REFUSED',
    `node ${target ?? 'that is furthest'} did not take over in time; this one is still the controller`,
  )
})
