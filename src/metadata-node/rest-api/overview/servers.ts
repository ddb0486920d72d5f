import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, monitorEndpoint } from '../context.ts'

export const handleListServers = monitorEndpoint(routes.listServers, async (context, { query }) => {
  await awaitFreshness(context, query)
  const servers = context.monitor.servers()
  if (servers === null) throw new DmqError('NOT_CONTROLLER', 'this node is not the controller')
  return servers
})
