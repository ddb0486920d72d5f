import * as routes from '../../../shared/protocol/rest/routes.ts'
import { monitorEndpoint } from '../context.ts'

export const handleShowOverview = monitorEndpoint(routes.showOverview, ({ monitor }) => monitor.overview())

export const handleExplainCluster = monitorEndpoint(routes.explainCluster, async ({ monitor }) => {
  await monitor.survey.fresh()
  const { version, state, verdict, since, cluster, findings, servers } = await monitor.overview()
  return {
    version,
    state,
    verdict,
    since,
    ...(cluster && { cluster }),
    findings,
    ...(servers && { servers }),
  }
})
