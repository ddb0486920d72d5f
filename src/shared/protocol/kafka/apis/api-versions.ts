import { i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Tells which APIs are served, in which versions. Every client asks this first. */
export const apiVersions = api({
  key: 18,
  name: 'ApiVersions',
  versions: [0, 5],
  flexible: 3,
  request: {
    clientSoftwareName: text.since(3),
    clientSoftwareVersion: text.since(3),
    clusterId: text.since(5).nullable(5).or(null).omissible(),
    nodeId: i32.since(5).or(-1).omissible(),
  },
  response: {
    errorCode: i16,
    apiKeys: list(struct({ apiKey: i16, minVersion: i16, maxVersion: i16 })),
    throttleTimeMs: i32.since(1),
    supportedFeatures: list(struct({ name: text, minVersion: i16, maxVersion: i16 })).tagged(0, 3),
    finalizedFeaturesEpoch: i64.or(-1).tagged(1, 3),
    finalizedFeatures: list(struct({ name: text, maxVersionLevel: i16, minVersionLevel: i16 })).tagged(2, 3),
  },
})
