import { onStatuses, permissionsForKind } from '../change-needs.ts'
import { QueueParams } from '../job-schemas.ts'
import { KeyList, KeysQuery, KeyView, SetKeyBody } from '../key-schemas.ts'
import { NameQuery } from '../named-path.ts'
import { nameOf, rights } from '../needs.ts'
import { relayed, storageRoute } from '../route.ts'

export const listKeysAtStorage = storageRoute({
  name: 'listKeys',
  method: 'GET',
  path: '/queues/:groupId/keys',
  needs: rights(({ params, query }, access) => [onStatuses(access, 'READ', nameOf(params.groupId, query))]),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'Counts the jobs of a queue by their keys.',
    description:
      "It needs READ on the queue's schedule. An operator without that gets the counts, and no keys.",
    params: QueueParams,
    querystring: KeysQuery,
    response: { 200: KeyList },
  },
})
export const listKeys = relayed(listKeysAtStorage)

export const setKeyAtStorage = storageRoute({
  name: 'setKey',
  method: 'POST',
  path: '/queues/:groupId/keys',
  needs: rights(({ params, query }, access) =>
    permissionsForKind(access, nameOf(params.groupId, query), 'operate'),
  ),
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary: 'Pauses or resumes one key of a queue, or gives it its own weight or limits.',
    description: "It needs READ and WRITE on the queue's schedule.",
    params: QueueParams,
    querystring: NameQuery,
    body: SetKeyBody,
    response: { 200: KeyView },
  },
})
export const setKey = relayed(setKeyAtStorage)
