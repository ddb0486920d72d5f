import * as routes from '../../../shared/protocol/rest/routes.ts'
import { lookoutEndpoint } from '../context.ts'

export const handleShowOverview = lookoutEndpoint(routes.showOverview, ({ lookout }) => lookout.overview())

export const handleExplainCluster = lookoutEndpoint(routes.explainCluster, async ({ lookout }) => {
  await lookout.survey.fresh()
  const { version, state, verdict, since, cluster, findings, servers } = await lookout.overview()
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
