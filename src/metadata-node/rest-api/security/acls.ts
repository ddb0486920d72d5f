import { DmqError } from 'dmq-wire/base/errors'
import { withList } from 'dmq-wire/base/json-text'
import { type Acl, isExact } from 'dmq-wire/security/acl'
import { TextParts } from '../../../shared/http/answer.ts'
import type { ChangeAclsCommand } from '../../../shared/metadata/commands/change-acls.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { ACLS_AT_ONCE } from '../../../shared/protocol/rest/security-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { principalWarnings } from '../../../shared/security/acl-principals.ts'
import { explainAccess } from '../../insight/explain/explain-access.ts'
import type { Context } from '../context.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { assertHostsCanMatch } from './acl-hosts.ts'
import { reportsOfAll, suggestionsFrom } from './reports.ts'

export const handleListAcls = metadataEndpoint(routes.listAcls, async (context, { query }) => {
  const { minVersion: _, consistency: __, timeoutMs: ___, ...filter } = query
  await awaitFreshness(context, query)
  const { version, security } = context.metadata.image
  return listText(version, security.acls.matching(filter))
})

export const handleAddAcls = metadataEndpoint(routes.addAcls, (context, call) =>
  change(context, call, { add: call.body.acls, remove: [] }),
)

export const handleRemoveAcls = metadataEndpoint(routes.removeAcls, (context, call) => {
  const { filters } = call.body
  if (filters.filter(filter => !isExact(filter)).length > ACLS_AT_ONCE.wideFilters)
    throw new DmqError(
      'INVALID_REQUEST',
      `at most ${ACLS_AT_ONCE.wideFilters} filters of a request may leave fields out`,
    )
  return change(context, call, { add: [], remove: filters })
})

async function change(
  context: Context,
  call: Call<unknown, { timeoutMs?: number }>,
  wish: Pick<ChangeAclsCommand, 'add' | 'remove'>,
): Promise<TextParts> {
  const { image } = context.metadata
  assertHostsCanMatch(image, wish.add)
  const warnings =
    wish.add.length === 0
      ? []
      : principalWarnings(
          image.security,
          wish.add.map(({ principal }) => principal),
        )
  const { changes } = await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeAclsCommand',
    ...wish,
  }))
  const rows = changes.flatMap(one => (one.kind === 'securityChanged' ? one.rows : []))
  return listText(
    context.metadata.image.version,
    rows.flatMap(row => ('acl' in row ? row.acl : [])),
    warnings,
  )
}

function listText(version: number, acls: readonly Acl[], warnings: readonly string[] = []): TextParts {
  return new TextParts(
    withList(
      warnings.length === 0 ? { version } : { version, warnings },
      'acls',
      acls.values().map(acl => [JSON.stringify(acl)]),
    ),
  )
}

export const handleSuggestAcls = metadataEndpoint(routes.suggestAcls, async context => {
  const reports = await reportsOfAll(context)
  return {
    acls: suggestionsFrom(context, reports),
    silent: reports.flatMap(({ node, report }) => (typeof report === 'string' ? node : [])),
  }
})

export const handleExplainAccess = metadataEndpoint(
  routes.explainAccess,
  async (context, { params, query }) => {
    await awaitFreshness(context, query)
    return {
      version: context.metadata.image.version,
      findings: explainAccess(context.security, { ...query, user: params.user }),
    }
  },
)
