import { FEATURES } from '../../../shared/metadata/features.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageEndpoint } from '../context.ts'

export const handleStorageFeatures = storageEndpoint(routes.storageFeatures, () => ({
  features: Object.entries(FEATURES).map(([feature, supported]) => ({ feature, supported })),
}))
