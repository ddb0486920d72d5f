import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { endpointsOf } from '../../../shared/rest/endpoint.ts'
import { reasonsFor } from '../../../shared/rest/operations/health.ts'
import type { Context } from '../context.ts'

export type VoterContext = Context & { readonly whyNoVoter: () => string | null }

export const handleVoter = endpointsOf<VoterContext>()(
  routes.voter,
  ({ whyNoVoter, security }, { caller }) => {
    const why = whyNoVoter()
    return new Answer(why === null ? 200 : 503, {
      status: why === null ? 'ready' : 'not ready',
      reasons: reasonsFor(caller, security, why === null ? [] : [why]),
    })
  },
)
