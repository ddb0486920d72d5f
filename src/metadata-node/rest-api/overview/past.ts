import { DmqError } from 'dmq-wire/base/errors'
import { requestOf } from 'dmq-wire/rest/request'
import { inSteps } from '../../../shared/io/in-steps.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { historyDiff } from '../../history/history-diff.ts'
import { stepsSince } from '../../insight/replay.ts'
import { askAll } from '../../node/storage-requests.ts'
import { monitorEndpoint } from '../context.ts'

export const handleShowDiff = monitorEndpoint(
  routes.showDiff,
  async ({ metadata: { history, image }, clock }, { query: { from, to } }) => {
    if (from > to || to > image.version)
      throw new DmqError(
        'INVALID_REQUEST',
        `from is ${from} and to is ${to}; expected two versions in their order, up to ${image.version}`,
      )
    return { from, to, ...(await inSteps(historyDiff(history, from, to), clock)) }
  },
)

export const handleShowSteps = monitorEndpoint(routes.showSteps, async (context, { query }) => {
  const { answers } = await askAll(context, requestOf(routes.versionTimes))
  const storage = answers.filter(answer => Array.isArray(answer?.versions))
  const { nodeId, metadata, monitor } = context
  const witnesses = { nodeId, history: metadata.history, elections: monitor.elections.all, storage }
  return { version: metadata.image.version, ...stepsSince(query.since, witnesses) }
})
