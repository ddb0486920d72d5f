import { bool, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const response = {
  throttleTimeMs: i32,
  responses: list(
    struct({ errorCode: i16, errorMessage: text.nullable(), resourceType: i8, resourceName: text }),
  ),
}

/** Replaces all configs of a resource. */
export const alterConfigs = api({
  key: 33,
  name: 'AlterConfigs',
  versions: [0, 2],
  flexible: 2,
  request: {
    resources: list(
      struct({
        resourceType: i8,
        resourceName: text,
        configs: list(struct({ name: text, value: text.nullable() })),
      }),
    ),
    validateOnly: bool,
  },
  response,
  refuse: ({ resources }, error) => ({ responses: resources.map(resource => ({ ...resource, ...error })) }),
})

/** Operations on one config; the last two are for lists. */
export const OPERATION = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/** Changes some configs of a resource, and leaves the others. */
export const incrementalAlterConfigs = api({
  key: 44,
  name: 'IncrementalAlterConfigs',
  versions: [0, 1],
  flexible: 1,
  request: {
    resources: list(
      struct({
        resourceType: i8,
        resourceName: text,
        configs: list(struct({ name: text, configOperation: i8, value: text.nullable() })),
      }),
    ),
    validateOnly: bool,
  },
  response,
  refuse: ({ resources }, error) => ({ responses: resources.map(resource => ({ ...resource, ...error })) }),
})
