import { onCluster, onTopic } from 'dmq-wire/security/acl'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { historyPage } from '../../history/history-page.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'
import { historyFilter } from './history-filter.ts'

const LIMIT = 100

export const handleListHistory = metadataEndpoint(routes.listHistory, async (context, { query, caller }) => {
  await awaitFreshness(context, query)
  const { image, history } = context.metadata
  const access = context.security.accessOf(caller)
  const mayKnow = access.sees(onCluster('DESCRIBE'))
    ? undefined
    : (topic: string) => access.sees(onTopic('DESCRIBE', topic))
  return {
    version: image.version,
    ...historyPage(history, image, {
      ...query,
      limit: query.limit ?? LIMIT,
      mayKnow,
      redact: historyFilter(access),
    }),
  }
})
