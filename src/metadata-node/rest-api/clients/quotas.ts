import { onCluster } from 'dmq-wire/security/acl'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleListQuotas = metadataEndpoint(routes.listQuotas, async (context, { query }) => {
  await awaitFreshness(context, query)
  return view(context)
})

export const handleChangeQuota = metadataEndpoint(routes.changeQuota, async (context, call) => {
  const { proposer } = context.controller.duties
  await proposer.submit(writeOf(context, call), () => ({ type: 'ChangeQuotaCommand', ...call.body }))
  // ALTER_CONFIGS implies this right, unless a rule denies it.
  const seesQuotas = context.security.accessOf(call.caller).sees(onCluster('DESCRIBE_CONFIGS'))
  return seesQuotas ? view(context) : { ...view(context), quotas: [] }
})

function view({ metadata: { image } }: Context) {
  return { version: image.version, quotas: image.cluster.quotas ?? [] }
}
