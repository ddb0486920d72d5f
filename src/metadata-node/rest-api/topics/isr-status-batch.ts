import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleIsrStatusBatch = metadataEndpoint(routes.isrStatusBatch, async (context, call) => {
  const { nodeId, brokerEpoch, metadataVersion, isrUpdates } = call.body
  const sender = { metadataVersion, ...(brokerEpoch === undefined ? {} : { brokerEpoch }) }
  const { isrs } = context.controller.duties
  const results = await isrs.report(nodeId, sender, isrUpdates, writeOf(context, call))

  const { version } = context.metadata.image
  return {
    success: results.every(({ outcome }) => outcome !== 'REFUSED'),
    results: isrUpdates.map(({ topic, partition, brokerId }, i) => ({
      topic,
      partition,
      brokerId,
      ...results[i]!,
    })),
    controllerMetadataVersion: version,
    instructions: metadataVersion < version ? ['PULL_METADATA'] : [],
  }
})
