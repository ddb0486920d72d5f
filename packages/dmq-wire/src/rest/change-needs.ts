import { queueLogNameOf } from '../base/queue-log-name.ts'
import { onCluster, onGroup, onTopic, type Permission } from '../security/acl.ts'
import { fieldsOf, type Kind, kindOfChange, kindsOfDescendants } from './change-kind.ts'
import type { Grants, Unchecked } from './needs.ts'

/** An operator handles jobs without seeing what is in them. */
export function onStatuses(access: Grants, operation: 'READ' | 'WRITE', queue: string): Permission {
  return onTopic(access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : operation, queueLogNameOf(queue))
}

export function permissionsForChanges(access: Grants, queue: string, body: Unchecked['body']): Permission[] {
  const { changes, ifNotes, ifJobs } = body
  const kinds = new Set<Kind>()
  let ofOthers: Map<string, Permission[]> | undefined
  for (const change of Array.isArray(changes) ? changes : [])
    for (const name in fieldsOf(change)) {
      const given = fieldsOf(change[name])
      kinds.add(kindOfChange(name, given))
      if (given.descendants === undefined) continue
      ofOthers ??= new Map()
      for (const [other, kind] of kindsOfDescendants(given))
        ofOthers.set(`${other} ${kind}`, permissionsForKind(access, other, kind))
    }
  if (kinds.size === 0) kinds.add('send')
  const needs: Permission[] = []
  for (const kind of kinds) needs.push(...permissionsForKind(access, queue, kind))
  for (const more of ofOthers?.values() ?? []) needs.push(...more)
  // The response tells whether a condition holds, so a guess reads a note or a state.
  if (hasAny(ifNotes)) needs.push(onTopic('READ', queueLogNameOf(queue)))
  if (hasAny(ifJobs)) needs.push(onStatuses(access, 'READ', queue))
  return needs
}

export function permissionsForKind(access: Grants, queue: string, kind: Kind): Permission[] {
  if (kind === 'work') return [onGroup('READ', queue), onTopic('READ', access.topicOfQueue(queue))]
  if (kind === 'operate') return [onStatuses(access, 'READ', queue), onStatuses(access, 'WRITE', queue)]
  const write = onTopic('WRITE', queueLogNameOf(queue))
  const onlyWrites =
    kind === 'send' || (kind === 'tellOfPause' && access.isGranted(onGroup('ALTER_CONFIGS', queue)))
  return onlyWrites ? [write] : [onTopic('READ', queueLogNameOf(queue)), write]
}

function hasAny(conditions: unknown): boolean {
  return conditions !== undefined && !(Array.isArray(conditions) && conditions.length === 0)
}
