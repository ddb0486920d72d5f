import { assert } from '../../../shared/base/assert.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { hasProof } from '../../../shared/rest/rights/key-proof.ts'
import { metadataEndpoint } from '../context.ts'
import { envelopeOf } from './envelope.ts'

export const handleVote = metadataEndpoint(routes.vote, async (context, call) => {
  const { consensus } = context
  if (!hasProof(call, context)) return { term: consensus.leadership.term, voteGranted: false }
  const { body } = call
  const last = { index: body.lastLogIndex, term: body.lastLogTerm }
  const preVote = body.preVote === true
  const message = { type: 'voteRequest', term: body.term, preVote, last, transfer: false } as const
  const reply = await consensus.request(envelopeOf(context, body.candidateId, body, message))
  assert(reply.type === 'voteReply', 'a vote request is answered by a vote reply')
  return { term: reply.term, voteGranted: reply.granted }
})
