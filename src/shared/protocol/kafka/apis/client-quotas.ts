import { bool, f64, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const outcome = { errorCode: i16, errorMessage: text.nullable() }
const part = struct({ entityType: text, entityName: text.nullable() })
const entity = list(part)
const component = struct({ entityType: text, matchType: i8, match: text.nullable() })

/** A user or a client id. An entity has one of them, or one of each. `entityName` null: everybody without a quota of their own. */
export type EntityPart = typeof part.initial
export type QuotaFilter = typeof component.initial

/** Filters of quotas: by the name in `match`, the default, or all that have this type of entity. */
export const MATCH = { exact: 0, default: 1, any: 2 } as const

/** Limits of clients. */
export const describeClientQuotas = api({
  key: 48,
  name: 'DescribeClientQuotas',
  versions: [0, 1],
  flexible: 1,
  request: {
    components: list(component),
    strict: bool,
  },
  response: {
    throttleTimeMs: i32,
    ...outcome,
    entries: list(struct({ entity, values: list(struct({ key: text, value: f64 })) })).nullable(),
  },
  refuse: () => ({ entries: null }),
})

export const alterClientQuotas = api({
  key: 49,
  name: 'AlterClientQuotas',
  versions: [0, 1],
  flexible: 1,
  request: {
    entries: list(struct({ entity, ops: list(struct({ key: text, value: f64, remove: bool })) })),
    validateOnly: bool,
  },
  response: { throttleTimeMs: i32, entries: list(struct({ ...outcome, entity })) },
  refuse: ({ entries }, error) => ({ entries: entries.map(({ entity }) => ({ entity, ...error })) }),
})
