import { DmqError } from 'dmq-wire/base/errors'
import type { Envelope, Message } from '../../raft/message.ts'
import type { Context } from '../context.ts'

/**
 * Makes the envelope of a message that came as JSON. Its sender has proved the cluster key. Fields that it leaves out
 * (cluster, data directories) are taken from this node's log.
 */
export function envelopeOf(
  { nodeId, consensus }: Context,
  from: number,
  body: { clusterId?: string; voterUuid?: string },
  message: Message,
): Envelope {
  const { clusterId, voters, learners } = consensus.status()
  const uuid = voters.find(voter => voter.id === nodeId)?.uuid
  // On a stream this means that a peer knows our disk to be the wrong one, and it ends the process. Here it may be a slip.
  if (body.voterUuid !== undefined && body.voterUuid !== uuid) {
    const text = `voterUuid ${body.voterUuid} was given, the log of node ${nodeId} records ${uuid ?? 'none yet'} for it`
    throw new DmqError('VOTER_MISMATCH', `the message is refused: ${text}`)
  }

  const sender = [...voters, ...learners].find(member => member.id === from)
  if (body.clusterId !== undefined && body.clusterId !== clusterId) {
    const text = `it belongs to cluster ${body.clusterId}, this node to ${clusterId ?? 'none yet'}`
    throw new DmqError('CLUSTER_ID_MISMATCH', `the message is refused: ${text}`)
  }
  if (sender === undefined)
    throw new DmqError(
      'VOTER_MISMATCH',
      `the message is refused: node ${from} is not a member of this cluster`,
    )

  return {
    from,
    to: nodeId,
    clusterId,
    recoveryEpoch: null,
    fromUuid: sender.uuid,
    toUuid: body.voterUuid ?? null,
    message,
  }
}
