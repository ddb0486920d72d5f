// Which bucket a cluster uses. Only storage nodes can reach it, so the controller asks them.

import { DmqError } from 'dmq-wire/base/errors'
import { requestOf } from 'dmq-wire/rest/request'
import { isCloneId } from '../../../shared/base/clone-id.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { BUCKETS_ARE_TIED, levelOf, TOPICS_HAVE_TIERS } from '../../../shared/metadata/features.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import { TIERED } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { OWN_WRITE } from '../../controller/proposer.ts'
import { askStorage } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

const CHECK_MS = 20_000

type Checked =
  | { readonly fault: string; readonly hasBucket: boolean }
  | { readonly location: string; readonly absentObject: string | undefined }

export const handleTieBucket = metadataEndpoint(routes.tieBucket, async (context, call) => {
  const { clusterId, folder } = newFolder(context)
  // A clone whose snapshot had no tiers has no note of its cloning, and an earlier clone may have had its id.
  const needsOwnFolder = isCloneId(clusterId) && context.metadata.image.tiers.isEmpty
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeTiersCommand',
    tiesTo: call.body.location,
    folder,
    needsOwnFolder,
  }))
  return new Answer(204)
})

export const handleMoveTiers = metadataEndpoint(routes.moveTiers, async (context, call) => {
  const { proposer } = context.controller.duties
  const checked = await checkBrokers(context)
  if (checked === null) throw new DmqError('NOT_ENOUGH_BROKERS', 'no broker runs that could check the bucket')
  if ('fault' in checked) throw new DmqError('INVALID_CONFIG', `the bucket cannot be used: ${checked.fault}`)
  const { location, absentObject } = checked
  if (absentObject !== undefined && call.body.withoutObjects !== true)
    throw new DmqError(
      'INVALID_CONFIG',
      `${location} lacks the objects of this cluster, such as ${absentObject}. Copy them there first. If they are lost, add --without-objects`,
    )
  await proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeTiersCommand',
    movesTo: location,
    ...(absentObject !== undefined && { fresh: newFolder(context) }),
  }))
  return { location }
})

/**
 * Throws INVALID_CONFIG if this config switches tiered storage on, and a broker that runs cannot use the bucket of the cluster.
 * The first tiered topic ties the cluster to the bucket that the brokers have, unless the change is only validated.
 */
export async function checkBuckets(
  context: Context,
  topic: string,
  config: Readonly<Record<string, string | null>>,
  validateOnly: boolean,
): Promise<void> {
  const { metadata, controller } = context
  const level = levelOf(metadata.image.cluster)
  const switchesOn =
    config[TIERED]?.trim().toLowerCase() === 'true' && !isTiered(metadata.image.topic(topic)?.config ?? {})
  const checked = switchesOn && level >= TOPICS_HAVE_TIERS ? await checkBrokers(context) : null
  if (checked === null) return
  const refusal = (why: string, hasBucket = true): DmqError =>
    new DmqError('INVALID_CONFIG', `${topic} cannot have ${TIERED}=true: ${why}`, { hasBucket })
  if ('fault' in checked) throw refusal(checked.fault, checked.hasBucket)

  const { image } = metadata
  const tied = image.cluster.tiers?.location
  if (level < BUCKETS_ARE_TIED || tied === checked.location) return
  if (image.topicNames.some(name => isTiered(image.topic(name)!.config))) {
    if (tied === undefined) return
    throw refusal(
      `the brokers have the bucket ${checked.location}, and this cluster keeps its objects in ${tied}. Correct their option, or run dmq tier move`,
    )
  }
  if (validateOnly) return
  const { clusterId, folder } = newFolder(context)
  const isFirstOfClone = tied === undefined && isCloneId(clusterId) && image.tiers.isEmpty
  await controller.duties.proposer.submit(OWN_WRITE, () => ({
    type: 'ChangeTiersCommand',
    ...(isFirstOfClone
      ? { tiesTo: checked.location, folder, needsOwnFolder: true }
      : { movesTo: checked.location }),
  }))
}

/** Lets each broker that runs try its bucket. Null: none runs. */
async function checkBrokers(context: Context): Promise<Checked | null> {
  const { image } = context.metadata
  const active = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
  const checks = await Promise.all(
    active.map(async ({ brokerId }) => ({
      brokerId,
      ...(await askStorage(context, brokerId, requestOf(routes.checkBucket, {}), CHECK_MS)),
    })),
  )
  const [first] = checks
  if (first === undefined) return null
  const hasBucket = checks.some(({ location }) => location !== null)
  for (const { brokerId, fault, location } of checks) {
    if (fault !== null) return { fault: `broker ${brokerId}: ${fault}`, hasBucket }
    if (location !== first.location) {
      const differs = `broker ${first.brokerId} has the bucket ${first.location}, and broker ${brokerId} has ${location}`
      return { fault: `${differs}. Give all the same`, hasBucket }
    }
  }
  return { location: first.location!, absentObject: checks.find(one => one.absentObject)?.absentObject }
}

/** Returns the name of a folder that no other cluster has had, not even one with the same id. */
function newFolder({ consensus, random }: Context): { readonly clusterId: string; readonly folder: string } {
  const { clusterId } = consensus.configuration!
  return { clusterId, folder: `${clusterId}.${random.uuid().slice(0, 8)}` }
}
