import { problemOf } from '../../http/problem.ts'
import type { Need } from '../../security/acl.ts'
import { detailOf, resourceOf } from '../../security/audit-event.ts'
import type { Security } from '../../security/security.ts'
import type { Call, Endpoint } from '../endpoint.ts'
import { asksForRights, needsOf } from './judge.ts'

/** The request has not reached anybody who could carry it out, and its client tries the next node. */
const UNTRIED = ['NOT_CONTROLLER', 'NO_CONTROLLER']

/** Carries out a call that has passed its guard, and tells the audit log what it was. */
export function audited(
  security: Security,
  endpoint: Endpoint<never>,
  call: Call,
  run: () => unknown,
): unknown {
  const { audit } = security
  if (endpoint.audit === 'none' || (endpoint.audit === undefined && call.method === 'GET') || !audit.isOn)
    return run()
  const needs = needsOf(security, endpoint, call)
  if (endpoint.audit === 'use') {
    for (const need of needs) audit.used(call.caller, need)
    return run()
  }
  // Where no right is left to ask for, the caller has a wider one, or changes what is its own.
  const onlyDescribes = needs.length > 0 && needs.every(({ operation }) => operation.startsWith('DESCRIBE'))
  const isQuery = endpoint.audit === undefined && (!asksForRights(endpoint.needs) || onlyDescribes)
  if (isQuery || call.method === 'HEAD') return run()

  const { caller, operation: action, query, body } = call
  const { querystring, body: bodySchema } = endpoint.schema
  const { timeoutMs: _, ...asked } = { ...declared(querystring, query), ...declared(bodySchema, body) }
  if (asked.dryRun === true || asked.validateOnly === true) return run()
  const change = {
    action,
    ...subjectOf(call, asked, needs),
    ...(Object.keys(asked).length > 0 && { detail: detailOf(asked) }),
  }
  return (async () => run())().then(
    result => {
      audit.changed(caller, change)
      return result
    },
    error => {
      const { code } = problemOf(error)
      if (!UNTRIED.includes(code)) audit.changed(caller, { ...change, error: code })
      throw error
    },
  )
}

/** Returns the fields that the route knows. It ignores all others, so they must neither hide its event nor name another subject. */
function declared(schema: unknown, given: unknown): Record<string, unknown> {
  if (schema === undefined || Buffer.isBuffer(given)) return {}
  const { properties } = schema as { properties?: object }
  return Object.fromEntries(
    Object.entries(given ?? {}).filter(
      ([field]) => properties === undefined || Object.hasOwn(properties, field),
    ),
  )
}

/** A right on the cluster does not say what is changed, so the names in the request are asked next. */
function subjectOf(
  { params, operation }: Call,
  asked: object,
  needs: readonly Need[],
): { resourceType?: string; resourceName?: string } {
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
