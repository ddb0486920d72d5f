import { TextParts } from '../../http/answer.ts'
import * as routes from '../../protocol/rest/routes.ts'
import { operationsEndpoint } from './endpoint.ts'

export const handleMetrics = operationsEndpoint(
  routes.metrics,
  ({ scrape }) => new TextParts(scrape.lines(), scrape.contentType),
)
