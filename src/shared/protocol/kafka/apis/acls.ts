import { i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const LITERAL = 3

const rule = { principal: text, host: text, operation: i8, permissionType: i8 }
const resource = { resourceType: i8, resourceName: text, patternType: i8.since(1).or(LITERAL) }
const filter = {
  resourceTypeFilter: i8,
  resourceNameFilter: text.nullable(),
  patternTypeFilter: i8.since(1).or(LITERAL),
  principalFilter: text.nullable(),
  hostFilter: text.nullable(),
  operation: i8,
  permissionType: i8,
}
const outcome = { errorCode: i16, errorMessage: text.nullable() }

/** Rules that say who may do what. */
export const describeAcls = api({
  key: 29,
  name: 'DescribeAcls',
  versions: [1, 3],
  flexible: 2,
  request: filter,
  response: {
    throttleTimeMs: i32,
    ...outcome,
    resources: list(struct({ ...resource, acls: list(struct(rule)) })),
  },
})

export const createAcls = api({
  key: 30,
  name: 'CreateAcls',
  versions: [1, 3],
  flexible: 2,
  request: { creations: list(struct({ ...resource, ...rule })) },
  response: { throttleTimeMs: i32, results: list(struct(outcome)) },
  refuse: ({ creations }, error) => ({ results: creations.map(() => error) }),
})

export const deleteAcls = api({
  key: 31,
  name: 'DeleteAcls',
  versions: [1, 3],
  flexible: 2,
  request: { filters: list(struct(filter)) },
  response: {
    throttleTimeMs: i32,
    filterResults: list(
      struct({ ...outcome, matchingAcls: list(struct({ ...outcome, ...resource, ...rule })) }),
    ),
  },
  refuse: ({ filters }, error) => ({ filterResults: filters.map(() => error) }),
})
