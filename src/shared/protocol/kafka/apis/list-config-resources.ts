import { i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'
import { RESOURCE } from './describe-configs.ts'

/** Lists what has configs (KIP-1142). The oldest version lists subscriptions to the metrics of clients alone. */
export const listConfigResources = api({
  key: 74,
  name: 'ListConfigResources',
  versions: [0, 1],
  flexible: 0,
  request: { resourceTypes: list(i8).since(1).or([RESOURCE.clientMetrics]) },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    configResources: list(
      struct({ resourceName: text, resourceType: i8.since(1).or(RESOURCE.clientMetrics) }),
    ),
  },
})
