import { lineOf } from '../../../base/errors.ts'
import { NodeReport } from '../../../protocol/rest/security-schemas.ts'
import type { Acl } from '../../../security/acl.ts'
import { suggestedAcls } from '../../../security/acl-commands.ts'
import { endpointsOf } from '../../http/endpoint.ts'
import type { Context } from '../context.ts'
import { otherNodes } from '../metadata/feature-support.ts'
import { METADATA_NODES } from '../rights/needs.ts'

/** A client counts as there for this long after its last request. */
const RECENT_MS = 60_000
const TIMEOUT_MS = 5_000

type Reporting = Pick<Context, 'security' | 'equipment'>

function reportOf({ security, equipment }: Reporting, hasTls: boolean): NodeReport {
  return {
    ...equipment(),
    hasTls,
    lacking: security.lackingWithin(RECENT_MS),
    refusals: security.audit.refusals,
  }
}

/** The same at both kinds of node. */
export const securityReport = endpointsOf<Reporting>()({
  name: 'securityReport',
  method: 'GET',
  path: '/security/report',
  needs: METADATA_NODES,
  schema: {
    summary: 'The certificate of this node, its listeners, and the callers that it has seen.',
    response: { 200: NodeReport },
  },
  handle: (context, { caller }) => reportOf(context, caller.isEncrypted),
})

/** `report`: a text says why there is none. */
export type Reported = { readonly node: string; readonly report: NodeReport | string }

/** Asks every node, also those that are away: they will come back. */
export async function reportsOfAll(context: Context): Promise<Reported[]> {
  const ask = async (url: string): Promise<NodeReport | string> => {
    const { status, body } = await context.http.send({
      method: 'GET',
      url: `${url}/security/report`,
      timeoutMs: TIMEOUT_MS,
    })
    return status === 200 ? (body as NodeReport) : `it answers with status ${status}`
  }
  const others = otherNodes(context).map(async ({ name: node, url }) => ({
    node,
    report:
      url === undefined
        ? 'its address is not known'
        : await ask(url).catch(error => `it does not answer (${lineOf(error)})`),
  }))
  const own = {
    node: `metadata node ${context.nodeId}`,
    report: reportOf(context, context.equipment().certificate !== null),
  }
  return [own, ...(await Promise.all(others))].sort((a, b) =>
    a.node.localeCompare(b.node, 'en', { numeric: true }),
  )
}

export function suggestionsFrom({ security }: Context, reports: readonly Reported[]): Acl[] {
  return suggestedAcls(
    security.table,
    reports.flatMap(({ report }) => (typeof report === 'string' ? [] : report.refusals)),
  )
}
