// What a request says that it changes, for the audit log. What only its handler finds out comes by `Call.alsoChanges`.

import type { BodyOf, Route } from 'dmq-wire/rest/route'
import type { Permission, ResourceType } from 'dmq-wire/security/acl'
import * as routes from '../../protocol/rest/routes.ts'
import { type ChangedResource, resourceOf } from '../../security/audit-event.ts'
import type { Call } from '../endpoint.ts'

/** A right on the cluster does not say what is changed, so the names in the request are asked next. */
export function subjectOf(
  { params, operation }: Call,
  asked: object,
  needs: readonly Permission[],
): ChangedResource {
  const named = needs.find(({ resourceType }) => resourceType !== 'CLUSTER')
  if (named !== undefined) return resourceOf(named)
  const fields: Record<string, unknown> = { ...asked, ...(params as object) }
  const [resourceType, name] = operation.includes('/security/')
    ? ['USER', fields.name ?? fields.user]
    : operation.includes('/topics')
      ? ['TOPIC', fields.topicName ?? fields.name ?? fields.topic]
      : ['ID', Object.values(params ?? {}).join(' ') || undefined]
  return typeof name === 'string' ? { resourceType, resourceName: name.slice(0, 1_000) } : {}
}

type Names = (call: Call) => readonly (string | null | undefined)[]

function namesIn<R extends Route>(
  route: R,
  resourceType: ResourceType,
  names: (call: Call<Readonly<Record<string, string>>, unknown, BodyOf<R>>) => ReturnType<Names>,
): readonly [string, { readonly resourceType: ResourceType; readonly names: Names }] {
  return [route.name, { resourceType, names: names as Names }]
}

/** The requests that name resources beside their subject. */
const LISTS = new Map([
  namesIn(routes.alterReassignments, 'TOPIC', ({ body }) => body.map(({ topic }) => topic)),
  namesIn(routes.cancelReassignment, 'TOPIC', ({ params }) => [params.topic]),
  namesIn(routes.electLeaders, 'TOPIC', ({ body }) => body.partitions?.map(({ topic }) => topic) ?? []),
  namesIn(routes.giveUpDamage, 'TOPIC', ({ params }) => [params.name]),
  namesIn(routes.updateTopic, 'TOPIC', ({ params }) => [params.name]),
  namesIn(routes.copyGroups, 'GROUP', ({ body }) => body.groups.map(({ groupId }) => groupId)),
  namesIn(routes.copyShares, 'GROUP', ({ body }) => [body.groupId]),
  namesIn(routes.changeQuota, 'USER', ({ body }) => [body.user]),
  namesIn(routes.restoreUsers, 'USER', ({ body }) => body.users.map(({ name }) => name)),
  namesIn(routes.changeRevocations, 'USER', ({ body: { add = [], remove = [] } }) =>
    [...add, ...remove].map(({ type, id }) => (type === 'disabledUser' ? id : null)),
  ),
])

/** The call must have passed its schemas. */
export function listedIn({ name }: Route, call: Call): ChangedResource[] {
  const list = LISTS.get(name)
  if (list === undefined) return []
  const { resourceType, names } = list
  return [...new Set(names(call))].flatMap(resourceName =>
    resourceName ? resourceOf({ resourceType, resourceName }) : [],
  )
}
