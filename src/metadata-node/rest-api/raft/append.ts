import { DmqError, messageOf } from 'dmq-wire/base/errors'
import { assert } from '../../../shared/base/assert.ts'
import type { AppendBody } from '../../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { commandFault } from '../../../shared/rest/command-fault.ts'
import { hasProof } from '../../../shared/rest/rights/key-proof.ts'
import { checkEntries } from '../../consensus/message-codec.ts'
import type { Append } from '../../raft/message.ts'
import { metadataEndpoint } from '../context.ts'
import { envelopeOf } from './envelope.ts'

export const handleAppend = metadataEndpoint(routes.append, async (context, call) => {
  const { consensus } = context
  if (!hasProof(call, context)) return { term: consensus.leadership.term, success: false, matchIndex: 0 }

  const { body } = call
  const reply = await consensus.request(envelopeOf(context, body.leaderId, body, appendOf(body)))
  assert(reply.type === 'appendReply', 'an append is answered by an append reply')

  if (reply.success) return { term: reply.term, success: true, matchIndex: reply.matched }
  return {
    term: reply.term,
    success: false,
    matchIndex: 0,
    conflictIndex: reply.hint.index,
    conflictTerm: reply.hint.term,
  }
})

function appendOf(body: AppendBody): Append {
  const prev = { index: body.prevLogIndex, term: body.prevLogTerm }
  const entries = body.entries.map(({ index, term, commandType, commandData }) => ({
    index,
    term,
    type: commandType,
    data: Buffer.from(commandData),
  }))

  checkCommands(body)
  try {
    checkEntries(body.term, prev, entries)
  } catch (error) {
    throw new DmqError('INVALID_REQUEST', `body: ${messageOf(error)}`)
  }

  return {
    type: 'append',
    term: body.term,
    session: body.session ?? body.term,
    prev,
    entries,
    commit: body.leaderCommit,
  }
}

function checkCommands({ entries }: AppendBody): void {
  for (const [i, { commandType, commandData }] of entries.entries()) {
    const fault = commandFault(commandType, commandData)
    if (fault !== null) throw new DmqError('INVALID_REQUEST', `body entries.${i}: ${fault}`)
  }
}
