import { scheduleNameOf } from '../../base/schedule-name.ts'
import type { Access } from '../../security/access.ts'
import { type Need, onCluster, onGroup, onTopic } from '../../security/acl.ts'
import type { Unchecked } from './needs.ts'
import { fieldsOf, type Kind, kindOfChange } from './tracked-change-kind.ts'

/** An operator handles jobs without seeing what is in them. */
export function onStatuses(access: Access, operation: 'READ' | 'WRITE', queue: string): Need {
  return onTopic(access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : operation, scheduleNameOf(queue))
}

export function needsOfChanges(access: Access, queue: string, body: Unchecked['body']): Need[] {
  const { changes, ifNotes, ifJobs } = body
  const all = Array.isArray(changes) ? changes.flatMap(change => Object.entries(fieldsOf(change))) : []
  const kinds = new Set<Kind>(
    all.length === 0 ? ['send'] : all.map(([name, given]) => kindOfChange(name, fieldsOf(given))),
  )
  const read = onTopic('READ', scheduleNameOf(queue))
  const write = onTopic('WRITE', scheduleNameOf(queue))
  const needs: Record<Kind, () => Need[]> = {
    send: () => [write],
    work: () => [onGroup('READ', queue), onTopic('READ', queue)],
    operate: () => [onStatuses(access, 'READ', queue), onStatuses(access, 'WRITE', queue)],
    tellOfPause: () => (access.isGranted(onGroup('ALTER_CONFIGS', queue)) ? [write] : [read, write]),
    manage: () => [read, write],
  }
  return [
    ...[...kinds].flatMap(kind => needs[kind]()),
    // The response tells whether a condition holds, so a guess reads a note or a state.
    ...(hasAny(ifNotes) ? [read] : []),
    ...(hasAny(ifJobs) ? [onStatuses(access, 'READ', queue)] : []),
  ]
}

function hasAny(conditions: unknown): boolean {
  return conditions !== undefined && !(Array.isArray(conditions) && conditions.length === 0)
}
