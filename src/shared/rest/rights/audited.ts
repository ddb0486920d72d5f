import { problemOf } from '../../http/problem.ts'
import { type ChangedResource, detailOf } from '../../security/audit-event.ts'
import type { Security } from '../../security/security.ts'
import type { Call, Endpoint } from '../endpoint.ts'
import { listedIn, subjectOf } from './changed-resources.ts'
import { asksForPermissions, needsOf } from './judge.ts'

/** The request has not reached anybody who could carry it out, and its client tries the next node. */
const UNTRIED = ['NOT_CONTROLLER', 'NO_CONTROLLER']

/** Carries out a call that has passed its guard, and tells the audit log what it was. */
export function audited(
  security: Security,
  endpoint: Endpoint<never>,
  call: Call,
  run: (call: Call) => unknown,
): unknown {
  const { audit } = security
  if (endpoint.audit === 'none' || (endpoint.audit === undefined && call.method === 'GET') || !audit.isOn)
    return run(call)
  const needs = needsOf(security, endpoint, call)
  if (endpoint.audit === 'use') {
    for (const need of needs) audit.used(call.caller, need)
    return run(call)
  }
  // Where no right is left to ask for, the caller has a wider one, or changes what is its own.
  const onlyDescribes = needs.length > 0 && needs.every(({ operation }) => operation.startsWith('DESCRIBE'))
  const isQuery = endpoint.audit === undefined && (!asksForPermissions(endpoint.needs) || onlyDescribes)
  if (isQuery || call.method === 'HEAD') return run(call)

  const { caller, operation: action, query, body } = call
  const { querystring, body: bodySchema } = endpoint.schema
  const { timeoutMs: _, ...asked } = { ...declared(querystring, query), ...declared(bodySchema, body) }
  if (asked.dryRun === true || asked.validateOnly === true) return run(call)
  const subject = subjectOf(call, asked, needs)
  const reported: Iterable<ChangedResource>[] = []
  const tell = (outcome: { readonly error?: string }): Promise<void> => {
    audit.changed(caller, {
      action,
      ...subject,
      ...(Object.keys(asked).length > 0 && { detail: detailOf(asked) }),
      ...outcome,
    })
    const further = besides(subject, [listedIn(endpoint, call), ...reported])
    return audit.changedToo(caller, { action, ...outcome }, further)
  }
  return (async () => run({ ...call, alsoChanges: resources => reported.push(resources) }))().then(
    async result => {
      await tell({})
      return result
    },
    async error => {
      const { code } = problemOf(error)
      // A request of several steps may have lost its controller halfway.
      if (!UNTRIED.includes(code) || reported.length > 0) await tell({ error: code })
      throw error
    },
  )
}

/** Yields each resource once, and not the subject, which has the event of the request. */
function* besides(
  subject: ChangedResource,
  lists: readonly Iterable<ChangedResource>[],
): Generator<ChangedResource> {
  const keyOf = ({ resourceType, resourceName, detail = '' }: ChangedResource): string =>
    `${resourceType}\n${resourceName}\n${detail}`
  const seen = new Set([keyOf(subject)])
  for (const list of lists)
    for (const resource of list) if (seen.size < seen.add(keyOf(resource)).size) yield resource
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
