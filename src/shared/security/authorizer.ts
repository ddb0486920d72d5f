import type { Acl, Operation, Permission, ResourceType } from 'dmq-wire/security/acl'
import { aclText, CLUSTER_NAME, EVERY, onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { ROLE, USER, userNameOf } from 'dmq-wire/security/caller'
import { hostMatches } from './acl-host.ts'
import { AUDIT_TOPIC } from './audit-event.ts'
import { ADMIN, BUILT_IN_ROLES } from './roles.ts'
import type { SecurityTable } from './security-table.ts'

/** `by`: the rule, or the built-in role, that has decided; null: nothing allows it. */
export type Verdict = { readonly isAllowed: boolean; readonly by: Acl | { readonly role: string } | null }

export type Subject = Pick<Caller, 'principal' | 'address' | 'roles'>

const NOTHING_ALLOWS: Verdict = { isAllowed: false, by: null }
const EVERY_USER = `${USER}${EVERY}`
/** Operations that an allowing rule gives beside its own. A denying one takes nothing more. */
const IMPLIED: Readonly<Partial<Record<Operation, Operation>>> = {
  READ: 'DESCRIBE',
  WRITE: 'DESCRIBE',
  DELETE: 'DESCRIBE',
  ALTER: 'DESCRIBE',
  ALTER_CONFIGS: 'DESCRIBE_CONFIGS',
}

/** Decides as Kafka's authorizer does: an administrator may do everything; else any rule that denies wins; else any that allows. */
export function authorize(table: SecurityTable, subject: Subject, need: Permission): Verdict {
  const roles = rolesOf(table, subject)
  if (roles.includes(ADMIN)) return { isAllowed: true, by: { role: ADMIN } }
  const isAuditLog = isOnAuditLog(need)
  if (isAuditLog && need.operation !== 'READ') return NOTHING_ALLOWS

  const operation = need.operation === 'ADMINISTER' ? 'ALTER' : need.operation
  let allowing: Acl | null = null
  for (const principal of principalsOf(subject, roles))
    for (const acl of table.acls.about(principal, need.resourceType, need.resourceName)) {
      if (!coversOperation(acl, operation) || !hostMatches(acl.host, subject.address)) continue
      if (acl.permission === 'DENY') return { isAllowed: false, by: acl }
      // A rule for all topics, or for a prefix, does not reach the audit log.
      if (!isAuditLog || (acl.patternType === 'LITERAL' && acl.resourceName === AUDIT_TOPIC)) allowing ??= acl
    }
  if (allowing !== null) return { isAllowed: true, by: allowing }

  const role = roles.find(name => BUILT_IN_ROLES.get(name)?.grants(need))
  return role === undefined ? NOTHING_ALLOWS : { isAllowed: true, by: { role } }
}

/** True for every right on the audit log but to see that it is there. Only administrators change it, and no mode leaves it open. */
export function isOnAuditLog({ operation, resourceType, resourceName }: Permission): boolean {
  return resourceName === AUDIT_TOPIC && resourceType === 'TOPIC' && !operation.startsWith('DESCRIBE')
}

/** True if there is a topic, or could be one, that the subject may write. Such a subject gets a producer id. */
export function allowsSomeTopic(table: SecurityTable, subject: Subject, operation: Operation): boolean {
  for (const principal of principalsOf(subject, rolesOf(table, subject)))
    for (const acl of table.acls.of(principal, 'TOPIC')) {
      if (acl.permission === 'DENY') continue
      // No topic has this character, so that no literal rule denies the name.
      const name = acl.patternType === 'PREFIXED' ? `${acl.resourceName}\0` : acl.resourceName
      if (authorize(table, subject, onTopic(operation, name)).isAllowed) return true
    }
  return false
}

/** Returns needs that are all granted only if the subject has an operation on every resource of a type, whatever its name. */
export function permissionsOnAll(
  table: SecurityTable,
  subject: Subject,
  operation: Operation,
  resourceType: ResourceType,
): Permission[] {
  const denied = principalsOf(subject, rolesOf(table, subject))
    .flatMap(principal => [...table.acls.of(principal, resourceType)])
    .filter(({ permission }) => permission === 'DENY')
    .map(({ resourceName }) => resourceName)
  return [EVERY, ...denied].map(resourceName => ({ operation, resourceType, resourceName }))
}

/** Returns what lets a user change users, ACLs and the mode, from some address; null: nothing. Rules that deny are left aside. */
export function administersBy(table: SecurityTable, name: string): Verdict['by'] {
  const subject = { principal: `${USER}${name}`, address: '' }
  const roles = rolesOf(table, subject)
  if (roles.includes(ADMIN)) return { role: ADMIN }
  const rules = principalsOf(subject, roles).flatMap(principal => [
    ...table.acls.about(principal, 'CLUSTER', CLUSTER_NAME),
  ])
  return rules.find(acl => acl.permission === 'ALLOW' && coversOperation(acl, 'ALTER')) ?? null
}

export function implies(given: Operation, wanted: Operation): boolean {
  return IMPLIED[given] === wanted
}

export function rolesOf(
  table: SecurityTable,
  { principal, roles: given }: Omit<Subject, 'address'>,
): readonly string[] {
  const name = table.users.size === 0 ? null : userNameOf(principal)
  const own = (name === null ? undefined : table.users.get(name))?.roles ?? []
  return given === undefined || given.length === 0 ? own : [...new Set([...own, ...given])]
}

function principalsOf({ principal }: Subject, roles: readonly string[]): string[] {
  return [principal, EVERY_USER, ...roles.map(role => `${ROLE}${role}`)]
}

function coversOperation({ operation, permission }: Acl, wanted: Operation): boolean {
  return operation === wanted || operation === 'ALL' || (permission === 'ALLOW' && implies(operation, wanted))
}

export function verdictText({ by }: Verdict): string {
  if (by === null) return 'no rule allows it'
  return 'role' in by ? `the role ${by.role} allows it` : aclText(by)
}
