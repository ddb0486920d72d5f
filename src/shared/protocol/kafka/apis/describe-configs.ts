import { bool, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Kinds of resources that have configs. */
export const RESOURCE = { topic: 2, broker: 4, logger: 8, clientMetrics: 16, group: 32 } as const
/** Sources of a value. `changed`: it was set while the broker ran; `cluster`: the same, for all brokers. */
export const SOURCE = { topic: 1, changed: 2, cluster: 3, broker: 4, default: 5, group: 8 } as const
/** Types of values. */
export const CONFIG_TYPE = { unknown: 0, boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const

const synonym = struct({ name: text, value: text.nullable(), source: i8 })
export const describedConfig = struct({
  name: text,
  value: text.nullable(),
  readOnly: bool,
  configSource: i8,
  isSensitive: bool,
  synonyms: list(synonym),
  configType: i8.since(3),
  documentation: text.since(3).nullable(3).or(null),
})

export type DescribedConfig = typeof describedConfig.initial

/** All configs of topics and brokers, or those that are named. */
export const describeConfigs = api({
  key: 32,
  name: 'DescribeConfigs',
  versions: [1, 4],
  flexible: 4,
  request: {
    resources: list(
      struct({ resourceType: i8, resourceName: text, configurationKeys: list(text).nullable() }),
    ),
    includeSynonyms: bool,
    includeDocumentation: bool.since(3),
  },
  response: {
    throttleTimeMs: i32,
    results: list(
      struct({
        errorCode: i16,
        errorMessage: text.nullable(),
        resourceType: i8,
        resourceName: text,
        configs: list(describedConfig),
      }),
    ),
  },
  refuse: ({ resources }, error) => ({ results: resources.map(resource => ({ ...resource, ...error })) }),
})
