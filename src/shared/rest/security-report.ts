import * as routes from '../protocol/rest/routes.ts'
import type { NodeReport } from '../protocol/rest/security-schemas.ts'
import type { Security } from '../security/security.ts'
import type { Endpoint } from './endpoint.ts'
import { endpointsOf } from './endpoint.ts'

/** A client counts as there for this long after its last request. */
const RECENT_MS = 60_000

type Reporting = {
  readonly security: Security
  /** What this node has for TLS and for Kafka's clients. */
  readonly equipment: () => Pick<NodeReport, 'certificate' | 'listeners'>
}

export function reportOf({ security, equipment }: Reporting, hasTls: boolean): NodeReport {
  return {
    ...equipment(),
    hasTls,
    lacking: security.lackingWithin(RECENT_MS),
    refusals: security.audit.refusals,
  }
}

const reportEndpoint = (route: typeof routes.securityReport): Endpoint<Reporting> =>
  endpointsOf<Reporting>()(route, (context, { caller }) => reportOf(context, caller.isEncrypted))

export const handleSecurityReport = reportEndpoint(routes.securityReport)
export const handleStorageSecurityReport = reportEndpoint(routes.storageSecurityReport)
