import type { AuditFacts } from './audit-event.ts'

export type AuditFilter = Partial<
  Readonly<Record<'user' | 'topic' | 'group' | 'address' | 'credential' | 'type', string | undefined>>
>

/** A search for records. `where` undefined: it takes all. Of the events that it finds, only those count that `keeps` takes. */
export type AuditSearch = {
  readonly where: string | undefined
  readonly keeps: (event: AuditFacts) => boolean
}

/**
 * Returns the searches that together find the events of a filter. A topic or a group takes a second one, for the ACLs whose
 * pattern covers its name: `where` has neither "or" nor prefixes.
 */
export function searchesOf(filter: AuditFilter): AuditSearch[] {
  const { user, topic, group, address, credential, type } = filter
  // An event is about one resource, so both together mean the events of either.
  if (topic && group)
    return [...searchesOf({ ...filter, group: '' }), ...searchesOf({ ...filter, topic: '' })]
  const principal = user && (/^(User|Node):/.test(user) ? user : `User:${user}`)
  const common = comparisons({ principal, address, credential, type })
  const named = [
    ...(topic ? comparisons({ resourceType: 'TOPIC', resourceName: topic }) : []),
    ...(group ? comparisons({ resourceType: 'GROUP', resourceName: group }) : []),
  ]
  const byName = { where: [...common, ...named].join(' and ') || undefined, keeps: () => true }
  const name = topic || group
  if (!name || (type && type !== 'change')) return [byName]
  const byPattern: AuditSearch = {
    where: [...common, named[0], 'patternType exists'].join(' and '),
    keeps: ({ patternType, resourceName = '' }) => patternType === 'LITERAL' || name.startsWith(resourceName),
  }
  return [byName, byPattern]
}

function comparisons(fields: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(fields).flatMap(([field, value]) =>
    value ? `${field} = ${JSON.stringify(value)}` : [],
  )
}
