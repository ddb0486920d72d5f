import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Endpoint } from '../../../shared/rest/endpoint.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { READS } from './reads.ts'
import { SETTINGS } from './settings.ts'
import { SUBJECTS } from './subjects.ts'

/** The API of Confluent's Schema Registry. */
export const REGISTRY: readonly Endpoint<StorageContext>[] = [
  storageEndpoint(routes.registryRoot, () => ({})),
  ...READS,
  ...SUBJECTS,
  ...SETTINGS,
  storageEndpoint(routes.clearRegistry, ({ registry }) =>
    registry.change('clear', null).then(() => new Answer(204)),
  ),
]
