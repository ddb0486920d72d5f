import { commandLine, type Flags } from 'dmq-wire/base/command-line'
import type { Acl, Permission, ResourceType } from 'dmq-wire/security/acl'
import { aclKey, EVERY } from 'dmq-wire/security/acl'
import { allowing } from './application-acls.ts'
import type { SeenRefusal } from './audit.ts'
import { allowsSomeTopic, authorize, implies } from './authorizer.ts'
import type { SecurityTable } from './security-table.ts'

const RESOURCE_FLAGS: Readonly<Partial<Record<ResourceType, string>>> = {
  TOPIC: '--topic',
  GROUP: '--group',
  TRANSACTIONAL_ID: '--transactional-id',
}

/** Returns the narrowest rule that gives a principal a right. Null: the name is one that no rule can have alone. */
export function aclFor(principal: string, { operation, resourceType, resourceName }: Permission): Acl | null {
  if (resourceName === EVERY || resourceName === '') return null
  return allowing(
    principal,
    operation === 'ADMINISTER' ? 'ALTER' : operation,
    resourceType,
    resourceName,
    true,
  )
}

/** Returns the command of `dmq` that adds or removes a rule. */
export function aclCommand(verb: 'add' | 'remove', acl: Acl): string {
  const { principal, host, permission, operation, resourceType, patternType, resourceName } = acl
  const isPrefix = patternType === 'PREFIXED'
  const resource: Flags =
    resourceType === 'CLUSTER'
      ? { '--cluster': true }
      : { [RESOURCE_FLAGS[resourceType]!]: isPrefix ? `${resourceName}${EVERY}` : resourceName }
  return commandLine(`acl ${verb}`, [principal], {
    ...resource,
    '--literal': !isPrefix && resourceName !== EVERY && resourceName.endsWith(EVERY),
    '--operation': operation.toLowerCase().replaceAll('_', '-'),
    '--deny': permission === 'DENY',
    '--host': host !== EVERY && host,
  })
}

/** Returns rules that would allow what was refused. Left out: what is allowed by now, what a rule denies, and what another of them gives. */
export function suggestedAcls(table: SecurityTable, refusals: readonly SeenRefusal[]): Acl[] {
  const wanted = refusals
    .filter(seen => seen.operation !== 'ADMINISTER' && authorize(table, seen, seen).by === null)
    .flatMap(seen => aclFor(seen.principal, seen) ?? [])
  const writers = new Set(
    wanted.filter(acl => acl.resourceType === 'TOPIC' && acl.operation === 'WRITE').map(acl => acl.principal),
  )
  const isNeedless = (acl: Acl, others: readonly Acl[]): boolean =>
    acl.operation === 'IDEMPOTENT_WRITE'
      ? writers.has(acl.principal) ||
        allowsSomeTopic(table, { principal: acl.principal, address: '' }, 'WRITE')
      : others.some(({ operation }) => implies(operation, acl.operation))

  const distinct = [...new Map(wanted.map(acl => [aclKey(acl), acl]))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, acl]) => acl)
  const byResource = Map.groupBy(distinct, acl => aclKey({ ...acl, operation: 'ALL' }))
  return [...byResource.values()].flatMap(same => same.filter(acl => !isNeedless(acl, same)))
}
