import { crc32 } from 'node:zlib'
import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { envelopeOf } from './envelope.ts'

export const handleInstallSnapshot = metadataEndpoint(routes.installSnapshot, async (context, { body }) => {
  const data = Buffer.from(body.data, 'base64')
  if (crc32(data) !== body.checksum)
    throw new DmqError(
      'INVALID_REQUEST',
      `body.checksum: ${crc32(data)} is that of the data, ${body.checksum} was given`,
    )

  const reply = await context.consensus.request(
    envelopeOf(context, body.leaderId, body, {
      type: 'installSnapshot',
      term: body.term,
      session: body.session ?? body.term,
      snapshot: body.snapshotId,
      offset: body.offset,
      data,
    }),
  )

  // An append reply says that this node has the whole snapshot, or follows a later term.
  const nextOffset = reply.type === 'snapshotReply' ? reply.offset : body.snapshotId.bytes
  return { term: context.consensus.status().term, nextOffset }
})
