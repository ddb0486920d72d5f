import { lineOf } from 'dmq-wire/base/errors'
import { callNode } from 'dmq-wire/rest/client/call'
import { asFailure } from 'dmq-wire/rest/client/request-failed'
import type { Acl } from 'dmq-wire/security/acl'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { NodeReport } from '../../../shared/protocol/rest/security-schemas.ts'
import { reportOf } from '../../../shared/rest/security-report.ts'
import { suggestedAcls } from '../../../shared/security/acl-commands.ts'
import { otherNodes } from '../cluster/feature-support.ts'
import type { Context } from '../context.ts'

const TIMEOUT_MS = 5_000
const ROUTES = { metadata: routes.securityReport, storage: routes.storageSecurityReport }

/** `report`: a text says why there is none. */
export type Reported = { readonly node: string; readonly report: NodeReport | string }

/** Asks every node, also those that are away: they will come back. */
export async function reportsOfAll(context: Context): Promise<Reported[]> {
  const others = otherNodes(context).map(async ({ name: node, kind, url }) => ({
    node,
    report:
      url === undefined
        ? 'its address is not known'
        : await callNode({ http: context.http, url, timeoutMs: TIMEOUT_MS }, ROUTES[kind]).catch(whyNoReport),
  }))
  const own = {
    node: `metadata node ${context.nodeId}`,
    report: reportOf(context, context.equipment().certificate !== null),
  }
  return [own, ...(await Promise.all(others))].sort((a, b) =>
    a.node.localeCompare(b.node, 'en', { numeric: true }),
  )
}

function whyNoReport(error: unknown): string {
  const { answer, cause } = asFailure(error)
  return answer === null ? `it does not answer (${lineOf(cause)})` : `it answers with status ${answer.status}`
}

export function suggestionsFrom({ security }: Context, reports: readonly Reported[]): Acl[] {
  return suggestedAcls(
    security.table,
    reports.flatMap(({ report }) => (typeof report === 'string' ? [] : report.refusals)),
  )
}
