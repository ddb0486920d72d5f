import { BROKER_HEADER } from 'dmq-wire/rest/job-limits'
import { onCluster } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { Answer } from '../../http/answer.ts'
import * as routes from '../../protocol/rest/routes.ts'
import type { Security } from '../../security/security.ts'
import { operationsEndpoint } from './endpoint.ts'

export const handleLive = operationsEndpoint(routes.live, () => ({ status: 'live' }))

export const handleReady = operationsEndpoint(routes.ready, ({ readiness, security, brokerId }, call) => {
  // Clients learn from it which of their addresses leads to the leader of a queue.
  if (brokerId !== undefined) call.setHeader(BROKER_HEADER, `${brokerId}`)
  const { ready, reasons } = readiness()
  return new Answer(ready ? 200 : 503, {
    status: ready ? 'ready' : 'not ready',
    reasons: reasonsFor(call.caller, security, reasons),
  })
})

/** A probe needs no login. Its reasons name nodes and topics, and are for those who may know of the cluster. */
export function reasonsFor(caller: Caller, security: Security, reasons: readonly string[]): string[] {
  const mayKnow = security.lackOf(caller) === null && security.accessOf(caller).sees(onCluster('DESCRIBE'))
  return mayKnow || reasons.length === 0 ? [...reasons] : ['the reasons are told after a login']
}
