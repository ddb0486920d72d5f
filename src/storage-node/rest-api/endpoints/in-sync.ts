import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { reasonsFor } from '../../../shared/rest/operations/health.ts'
import { storageEndpoint } from '../context.ts'

export const handleInSync = storageEndpoint(
  routes.inSync,
  async ({ node, whyNoVoter, security }, { caller }) => {
    const voterFault = (await whyNoVoter?.()) ?? null
    const reasons = [...node.whyNotInSync(), ...(voterFault === null ? [] : [voterFault])]
    return new Answer(reasons.length === 0 ? 200 : 503, {
      status: reasons.length === 0 ? 'ready' : 'not ready',
      reasons: reasonsFor(caller, security, reasons),
    })
  },
)
