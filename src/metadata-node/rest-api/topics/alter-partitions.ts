import { membersOf } from '../../../shared/metadata/replication.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { AlterPartitionsBody } from '../../../shared/protocol/rest/schemas.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleAlterPartitions = metadataEndpoint(routes.alterPartitions, async (context, call) => {
  const { brokerId, brokerEpoch, changes } = call.body
  const { isrs } = context.controller.duties
  const results = await isrs.alter(brokerId, brokerEpoch, changes.map(known), writeOf(context, call))
  return {
    results: changes.map(({ topic, partition }, i) => ({
      topic,
      partition,
      ...resultOf(context, topic, partition, results[i]),
    })),
  }
})

/** Leaves out fields that this release does not know. Nodes may send them, but they must not get into the log. */
function known(change: AlterPartitionsBody['changes'][number]) {
  const { topic, topicId, partition, leaderEpoch, partitionEpoch } = change
  const newIsr = change.newIsr.map(({ brokerId, brokerEpoch }) => ({ brokerId, brokerEpoch }))
  return {
    topic,
    ...(topicId === undefined ? {} : { topicId }),
    partition,
    leaderEpoch,
    partitionEpoch,
    newIsr,
  }
}

type Refused = { readonly rejected: string; readonly message: string } | null | undefined

function resultOf({ metadata: { image } }: Context, topic: string, partition: number, refused: Refused) {
  if (refused) return { error: { code: refused.rejected, message: refused.message } }
  const row = image.topic(topic)?.rows[partition]
  if (row === undefined)
    return { error: { code: 'UNKNOWN_TOPIC', message: `topic ${topic} was deleted at the same time` } }
  const { replicas, isr, leaderEpoch, partitionEpoch } = image.partition(row)
  return { isr: membersOf(replicas, isr), leaderEpoch, partitionEpoch }
}
