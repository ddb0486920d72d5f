import { failure, ok, type Result } from 'dmq-wire/base/result'
import { requestOf } from 'dmq-wire/rest/request'
import type { Acl, AclFilter } from 'dmq-wire/security/acl'
import {
  aclFault,
  isExact,
  OPERATIONS,
  onCluster,
  PATTERN_TYPES,
  PERMISSIONS,
  RESOURCE_TYPES,
} from 'dmq-wire/security/acl'
import { createAcls, deleteAcls, describeAcls } from '../../../shared/protocol/kafka/apis/acls.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { hostFault } from '../../../shared/security/acl-host.ts'
import { AclTable } from '../../../shared/security/acl-table.ts'
import type { Outcome } from '../admin/controller-change.ts'
import { change, changeAnswered, DONE, refusal } from '../admin/controller-change.ts'
import { handler } from '../handler.ts'

/** The answer of a Kafka without an authorizer, which consoles understand. */
const DISABLED: Outcome = {
  errorCode: KAFKA_ERRORS.SECURITY_DISABLED,
  errorMessage: 'ACLs are off in this cluster: dmq security set rights logged',
}
/** In a filter: every value. */
const ANY = 1
const MATCH = 2

type WireAcl = RequestOf<typeof createAcls>['creations'][number]
type WireFilter = RequestOf<typeof describeAcls>

function nameIn<Name extends string>(
  numbers: Readonly<Record<Name, number>>,
  number: number,
): Name | undefined {
  return (Object.keys(numbers) as Name[]).find(name => numbers[name] === number)
}

function parseFilter(wire: WireFilter): Result<AclFilter> {
  const numbered = {
    resourceType: [RESOURCE_TYPES, wire.resourceTypeFilter],
    patternType: [{ ...PATTERN_TYPES, MATCH }, wire.patternTypeFilter],
    operation: [OPERATIONS, wire.operation],
    permission: [PERMISSIONS, wire.permissionType],
  } as const
  const filter: Record<string, string> = {}
  for (const [field, [numbers, number]] of Object.entries(numbered)) {
    const name = nameIn<string>(numbers, number)
    if (name !== undefined) filter[field] = name
    else if (number !== ANY) return failure(`${number} is no ${field}`)
  }
  const texts = {
    resourceName: wire.resourceNameFilter,
    principal: wire.principalFilter,
    host: wire.hostFilter,
  }
  for (const [field, text] of Object.entries(texts)) if (text !== null) filter[field] = text
  return ok(filter)
}

function parseAcl({
  resourceType,
  resourceName,
  patternType,
  principal,
  host,
  ...same
}: WireAcl): Result<Acl> {
  const filter = parseFilter({
    ...same,
    resourceTypeFilter: resourceType,
    resourceNameFilter: resourceName,
    patternTypeFilter: patternType,
    principalFilter: principal,
    hostFilter: host,
  })
  if (!filter.ok) return filter
  const acl = filter.value
  if (!isExact(acl))
    return failure(
      'a rule names its type of resource, pattern, operation and permission; ANY and MATCH are for filters',
    )
  const fault = aclFault(acl) ?? hostFault(acl.host)
  return fault === null ? ok(acl) : failure(fault)
}

function wireOf({ principal, host, resourceName, ...named }: Acl): WireAcl {
  return {
    principal,
    host,
    resourceName,
    resourceType: RESOURCE_TYPES[named.resourceType],
    patternType: PATTERN_TYPES[named.patternType],
    operation: OPERATIONS[named.operation],
    permissionType: PERMISSIONS[named.permission],
  }
}

export const handleDescribeAcls = handler(describeAcls, onCluster('DESCRIBE'), ({ security }, request) => {
  const filter = parseFilter(request)
  if (security.mode.rights === 'off') return { throttleTimeMs: 0, ...DISABLED, resources: [] }
  if (!filter.ok) return { throttleTimeMs: 0, ...refusal('INVALID_REQUEST', filter.error), resources: [] }
  const found = security.table.acls.matching(filter.value).map(wireOf)
  const byResource = Map.groupBy(found, one => `${one.resourceType} ${one.patternType} ${one.resourceName}`)
  return {
    throttleTimeMs: 0,
    ...DONE,
    resources: Array.from(byResource.values(), acls => ({ ...acls[0]!, acls })),
  }
})

export const handleCreateAcls = handler(
  createAcls,
  onCluster('ADMINISTER'),
  async (context, { creations }) => {
    if (context.security.mode.rights === 'off')
      return { throttleTimeMs: 0, results: creations.map(() => DISABLED) }
    const given = creations.map(parseAcl)
    const acls = given.flatMap(acl => (acl.ok ? [acl.value] : []))
    const outcome =
      acls.length === 0 ? DONE : await change(context, requestOf(routes.addAcls, { body: { acls } }))
    return {
      throttleTimeMs: 0,
      results: given.map(acl => (acl.ok ? outcome : refusal('INVALID_REQUEST', acl.error))),
    }
  },
)

export const handleDeleteAcls = handler(deleteAcls, onCluster('ADMINISTER'), async (context, request) => {
  if (context.security.mode.rights === 'off')
    return {
      throttleTimeMs: 0,
      filterResults: request.filters.map(() => ({ ...DISABLED, matchingAcls: [] })),
    }
  const given = request.filters.map(parseFilter)
  const filters = given.flatMap(filter => (filter.ok ? [filter.value] : []))
  const { outcome, body } = await changeAnswered(context, requestOf(routes.removeAcls, { body: { filters } }))
  const removed = new AclTable()
  for (const acl of body?.acls ?? []) removed.add(acl)
  const filterResults = given.map(filter =>
    filter.ok
      ? { ...outcome, matchingAcls: removed.matching(filter.value).map(acl => ({ ...DONE, ...wireOf(acl) })) }
      : { ...refusal('INVALID_REQUEST', filter.error), matchingAcls: [] },
  )
  return { throttleTimeMs: 0, filterResults }
})
