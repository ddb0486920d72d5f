import { bool, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Raises levels of features. */
export const updateFeatures = api({
  key: 57,
  name: 'UpdateFeatures',
  versions: [0, 2],
  flexible: 0,
  request: {
    timeoutMs: i32,
    featureUpdates: list(
      struct({
        feature: text,
        maxVersionLevel: i16,
        allowDowngrade: bool.until(0),
        upgradeType: i8.since(1),
      }),
    ),
    validateOnly: bool.since(1),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.nullable(),
    results: list(struct({ feature: text, errorCode: i16, errorMessage: text.nullable() })).until(1),
  },
})
