import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { BULLMQ_DB, bullmqDbIn } from '../../../shared/metadata/share-config.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { unkeyedWriteOf } from '../write.ts'

/** Of the programs that begin to use a queue at the same moment the first wins, and the others wait for its commit. */
export const handleRecordDatabase = metadataEndpoint(routes.recordDatabase, async (context, call) => {
  const { metadata } = context
  const { databaseClaims, proposer } = context.controller.duties
  const { name, db } = call.body
  const recorded = () => bullmqDbIn(ownConfigOf(metadata.image.cluster, { kind: 'group', name }))

  if (recorded() === null && !databaseClaims.has(name) && hasSubscription(metadata.image, name)) {
    const claim = proposer.submit(unkeyedWriteOf(context, call), () => ({
      type: 'ChangeOwnConfigCommand',
      kind: 'group',
      name,
      config: { [BULLMQ_DB]: `${db}` },
    }))
    databaseClaims.set(
      name,
      claim.finally(() => databaseClaims.delete(name)),
    )
  }
  await databaseClaims.get(name)
  return { db: recorded() ?? undefined }
})
