import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'

export const handleDescribeController = metadataEndpoint(
  routes.describeController,
  ({ nodeId, consensus, urlOf }) => {
    const { leader, term, role } = consensus.leadership
    if (leader === null)
      throw new DmqError('NO_CONTROLLER', `no controller is known in term ${term}; an election is under way`)

    // A learner follows like the others, and has no vote.
    const isLearner = role !== 'LEADER' && consensus.configuration?.learners.some(({ id }) => id === nodeId)
    return {
      controllerId: leader,
      url: urlOf(leader) ?? '',
      term,
      state: 'LEADER' as const,
      nodeId,
      nodeState: isLearner ? 'LEARNER' : role,
    }
  },
)

export const handleListMetadataProcesses = metadataEndpoint(
  routes.listMetadataProcesses,
  ({ consensus, processes }) => ({
    clusterId: consensus.configuration?.clusterId ?? null,
    nodes: processes(),
  }),
)
