import { errorOf } from '../../../shared/http/problem.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { longestLogs } from '../../controller/brokers/longest-logs.ts'
import type { ElectionResult } from '../../controller/leader-elections.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleElectLeaders = metadataEndpoint(routes.electLeaders, async (context, call) => {
  const { type, partitions } = call.body
  const { elections } = context.controller.duties
  const results = await elections.elect(type, partitions ?? null, writeOf(context, call), all =>
    longestLogs(context, all),
  )
  return { results: results.map(result => resultView(context.metadata.image, result)) }
})

function resultView(image: Image, { topic, partition, rejection }: ElectionResult) {
  const error = rejection === null ? {} : { error: errorOf(rejection) }
  const row = image.topic(topic)?.rows[partition]
  if (row === undefined) return { topic, partition, ...error }
  const { leader, leaderEpoch } = image.partition(row)
  return { topic, partition, leader, leaderEpoch, ...error }
}
