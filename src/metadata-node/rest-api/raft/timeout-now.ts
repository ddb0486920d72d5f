import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { envelopeOf } from './envelope.ts'

export const handleTimeoutNow = metadataEndpoint(routes.timeoutNow, (context, { body }) => {
  const { consensus } = context
  consensus.receive(envelopeOf(context, body.leaderId, body, { type: 'timeoutNow', term: body.term }))
  return { term: consensus.status().term }
})
