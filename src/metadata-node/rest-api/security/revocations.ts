import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleListRevocations = metadataEndpoint(routes.listRevocations, async (context, { query }) => {
  await awaitFreshness(context, query)
  const { version, security } = context.metadata.image
  return { version, revocations: [...security.revocations.values()] }
})

export const handleChangeRevocations = metadataEndpoint(routes.changeRevocations, async (context, call) => {
  const { add = [], remove = [] } = call.body
  const { changes } = await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeRevocationsCommand',
    add,
    remove,
  }))
  const rows = changes.flatMap(one => (one.kind === 'securityChanged' ? one.rows : []))
  return {
    version: context.metadata.image.version,
    revocations: rows.flatMap(row => ('revocation' in row ? row.revocation : [])),
  }
})
