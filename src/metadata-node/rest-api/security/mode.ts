import { DmqError, remedied } from 'dmq-wire/base/errors'
import { permissionText } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { userNameOf } from 'dmq-wire/security/caller'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { NodeReport, SecurityView } from '../../../shared/protocol/rest/security-schemas.ts'
import type { Settings } from '../../../shared/security/mode.ts'
import { settingsOf } from '../../../shared/security/mode.ts'
import { ADMIN } from '../../../shared/security/roles.ts'
import type { Context } from '../context.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import type { Reported } from './reports.ts'
import { reportsOfAll, suggestionsFrom } from './reports.ts'

const NAMED_MAX = 20

export const handleDescribeSecurity = metadataEndpoint(routes.describeSecurity, async context =>
  viewOf(context, await reportsOfAll(context)),
)

function viewOf({ security: { mode, table } }: Context, reports: readonly Reported[]): SecurityView {
  const lacking = reports.flatMap(({ report }) => (typeof report === 'string' ? [] : report.lacking))
  return {
    mode,
    admins: [...table.admins].sort(),
    nodes: reports.map(({ node, report }) =>
      typeof report === 'string'
        ? { node, fault: report, certificate: null, listeners: [] }
        : { node, fault: tlsFault(report), certificate: report.certificate, listeners: report.listeners },
    ),
    lacking: [...new Map(lacking.map(one => [JSON.stringify(one), one])).values()],
  }
}

function tlsFault({ certificate, hasTls }: NodeReport): string | null {
  if (certificate === null) return 'it has no certificate'
  return hasTls
    ? null
    : 'it is not reached with TLS: see that both nodes trust the same issuer, and that their certificates name their hosts'
}

export const handleChangeSecurity = metadataEndpoint(routes.changeSecurity, async (context, call) => {
  const { force = false, ...wish } = call.body
  const { proposer } = context.controller.duties
  const { security } = context
  const write = writeOf(context, call)
  const before = security.mode
  const isNew = <Name extends keyof Settings>(name: Name, step: Settings[Name]): boolean =>
    wish[name] === step && before[name] !== step
  const steps = {
    tls: isNew('tls', 'required'),
    login: isNew('login', 'required'),
    rights: isNew('rights', 'enforced'),
  }

  refuseLockOut(context, call.caller, steps)
  if (!force && Object.values(steps).includes(true))
    refuseCuttingOff(context, await reportsOfAll(context), steps)
  await proposer.submit(write, () => ({
    type: 'SetSecurityModeCommand',
    settings: { ...settingsOf(security.mode), ...wish },
    after: security.mode.since,
  }))
  return security.mode
})

/** Says for each setting whether it is being made strict. */
type Steps = Readonly<Record<keyof Settings, boolean>>

/** Whoever takes a step must be able to take it back. No force helps here. */
function refuseLockOut({ security: { table }, equipment }: Context, caller: Caller, steps: Steps): void {
  const lockedOut = (text: string): DmqError =>
    new DmqError('WOULD_CUT_OFF', `this would lock you out: ${text}`)
  if (steps.tls && (!caller.isEncrypted || equipment().certificate === null))
    throw lockedOut('send this request with TLS. Start every node with --tls-dir, and give dmq the --ca-file')
  const isAdmin =
    caller.mechanism === 'node' ? table.admins.size > 0 : table.admins.has(userNameOf(caller.principal) ?? '')
  if ((steps.login || steps.rights) && !isAdmin)
    throw lockedOut(
      `log in as an administrator first: dmq user create admin --role ${ADMIN}, then dmq login admin`,
    )
}

function refuseCuttingOff(context: Context, reports: readonly Reported[], steps: Steps): void {
  const { nodes, lacking } = viewOf(context, reports)
  const cutOff = [
    ...nodes.flatMap(({ node, fault }) => (steps.tls && fault !== null ? `${node} (${fault})` : [])),
    ...reports.flatMap(({ node, report }) =>
      !steps.tls && typeof report === 'string' ? `perhaps clients of ${node} (${report})` : [],
    ),
    ...lacking
      .filter(({ lacks }) => steps[lacks])
      .map(
        ({ principal, address, listener, lacks }) =>
          `${principal} from ${address} at ${listener} (no ${lacks === 'tls' ? 'TLS' : 'login'})`,
      ),
    ...(steps.rights
      ? suggestionsFrom(context, reports).map(acl => `${acl.principal} (no right to ${permissionText(acl)})`)
      : []),
  ]
  if (cutOff.length === 0) return
  const more = cutOff.length > NAMED_MAX ? `; and ${cutOff.length - NAMED_MAX} more` : ''
  const fact = `this would cut off: ${cutOff.slice(0, NAMED_MAX).join('; ')}${more}.`
  throw new DmqError(
    'WOULD_CUT_OFF',
    ...remedied(fact, 'Fix that, or send force.', { cutOff: cutOff.slice(0, 1_000) }),
  )
}
