/** Kafka's operations, each with its number on the wire. */
export const OPERATIONS = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const
/** The last two guard nothing here. Rules for them are kept, so that those of a Kafka cluster can be taken over whole. */
export const RESOURCE_TYPES = {
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const
export const PATTERN_TYPES = { LITERAL: 3, PREFIXED: 4 } as const
export const PERMISSIONS = { DENY: 2, ALLOW: 3 } as const

export type Operation = keyof typeof OPERATIONS
export type ResourceType = keyof typeof RESOURCE_TYPES

/** The only resource of the type CLUSTER. */
export const CLUSTER_NAME = 'kafka-cluster'
/** As a literal name, a host or the name of a user: every one. */
export const EVERY = '*'
const TEXT_MAX = 1_000

/** A rule that allows or denies a principal one operation on some resources. */
export type Acl = {
  readonly principal: string
  /** An IP address of clients, a network such as `10.0.0.0/8`, or `*`. */
  readonly host: string
  readonly permission: keyof typeof PERMISSIONS
  readonly operation: Operation
  readonly resourceType: ResourceType
  readonly patternType: keyof typeof PATTERN_TYPES
  readonly resourceName: string
}

/**
 * A right that a request needs. `ADMINISTER` is for changes of users, ACLs and the mode. A rule for `ALTER` on the cluster gives it, as in
 * Kafka. The role `operator` does not.
 */
export type Permission = {
  readonly operation: Operation | 'ADMINISTER'
  readonly resourceType: ResourceType
  readonly resourceName: string
}

/** Fields that are left out match everything. `MATCH`: all rules that apply to a resource of that name. */
export type AclFilter = Partial<Omit<Acl, 'patternType'>> & {
  readonly patternType?: Acl['patternType'] | 'MATCH'
}

export function onCluster(operation: Permission['operation']): Permission {
  return { operation, resourceType: 'CLUSTER', resourceName: CLUSTER_NAME }
}

export function onTopic(operation: Operation, resourceName: string): Permission {
  return { operation, resourceType: 'TOPIC', resourceName }
}

export function onGroup(operation: Operation, resourceName: string): Permission {
  return { operation, resourceType: 'GROUP', resourceName }
}

export function onTransaction(operation: Operation, resourceName: string): Permission {
  return { operation, resourceType: 'TRANSACTIONAL_ID', resourceName }
}

/** Returns the fields in their fixed order, and no others. */
export function aclOf(acl: Acl): Acl {
  const { principal, host, permission, operation, resourceType, patternType, resourceName } = acl
  return { principal, host, permission, operation, resourceType, patternType, resourceName }
}

/** Returns the same text for equal rules. */
export function aclKey(acl: Acl): string {
  const { principal, host, permission, operation, resourceType, patternType, resourceName } = acl
  // Principal, host and name are free texts. The lengths keep them apart, at a fraction of the cost of JSON.
  return `${principal} ${host} ${permission} ${operation} ${resourceType} ${patternType} ${resourceName} ${principal.length} ${host.length}`
}

/** Null: the rule is legal. */
export function aclFault({ principal, host, resourceType, resourceName }: Acl): string | null {
  if (Math.max(principal.length, host.length, resourceName.length) > TEXT_MAX)
    return `a principal, a host and a name have at most ${TEXT_MAX} characters`
  if (!principal.includes(':'))
    return `the principal is ${JSON.stringify(principal)}; expected User:name or Role:name`
  if (resourceName === '') return 'the name of the resource is empty; * stands for all'
  if (resourceType === 'CLUSTER' && resourceName !== CLUSTER_NAME)
    return `the cluster has the name ${CLUSTER_NAME}, and ${JSON.stringify(resourceName)} is given`
  return null
}

export function coversName({ patternType, resourceName }: Acl, name: string): boolean {
  return patternType === 'PREFIXED' ? name.startsWith(resourceName) : [name, EVERY].includes(resourceName)
}

export function isExact(filter: AclFilter): filter is Acl {
  return filter.patternType !== 'MATCH' && !Object.values<unknown>(aclOf(filter as Acl)).includes(undefined)
}

/** Runs for each of up to 100,000 rules, so it makes no objects. */
export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  const { patternType, resourceName } = filter
  const hasSameFields =
    (filter.principal ?? acl.principal) === acl.principal &&
    (filter.host ?? acl.host) === acl.host &&
    (filter.permission ?? acl.permission) === acl.permission &&
    (filter.operation ?? acl.operation) === acl.operation &&
    (filter.resourceType ?? acl.resourceType) === acl.resourceType
  if (!hasSameFields) return false
  if (patternType === 'MATCH') return resourceName === undefined || coversName(acl, resourceName)
  return (
    (patternType ?? acl.patternType) === acl.patternType &&
    (resourceName ?? acl.resourceName) === acl.resourceName
  )
}

/** Returns a text such as `READ on topic orders`. */
export function permissionText({ operation, resourceType, resourceName }: Permission): string {
  const what =
    resourceType === 'CLUSTER' ? 'the cluster' : `${typeText(resourceType)} ${resourceName.slice(0, 300)}`
  return `${operation === 'ADMINISTER' ? 'ALTER' : operation} on ${what}`
}

export function typeText(type: ResourceType): string {
  return type.toLowerCase().replace('_', ' ')
}

/** Returns a text such as `User:billing is allowed WRITE on topic bills.*`. */
export function aclText(acl: Acl): string {
  const resourceName = `${acl.resourceName}${acl.patternType === 'PREFIXED' ? EVERY : ''}`
  const from = acl.host === EVERY ? '' : ` from ${acl.host}`
  return `${acl.principal} is ${acl.permission === 'ALLOW' ? 'allowed' : 'denied'} ${permissionText({ ...acl, resourceName })}${from}`
}
