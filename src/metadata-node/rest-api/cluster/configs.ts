import { DmqError } from 'dmq-wire/base/errors'
import { onCluster } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { checkClusterConfig } from '../../../shared/metadata/cluster-config.ts'
import type { ClusterRow } from '../../../shared/metadata/cluster-row.ts'
import type { ConfigOwner } from '../../../shared/metadata/config-owners.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { QUEUE_TOPIC } from '../../../shared/metadata/topic-config.ts'
import type { ChangeConfigsBody } from '../../../shared/protocol/rest/config-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { seesOwnConfig } from '../../../shared/rest/rights/visible.ts'
import type { Intent } from '../../controller/proposer.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { permissionsForSelection } from '../queues/subscription-plan.ts'
import { writeOf } from '../write.ts'

export const handleListConfigs = metadataEndpoint(routes.listConfigs, async (context, { query, caller }) => {
  await awaitFreshness(context, query)
  return view(context, caller)
})

export const handleChangeConfigs = metadataEndpoint(routes.changeConfigs, async (context, call) => {
  const { proposer } = context.controller.duties
  const config = configTexts(call.body.config)
  const owner = ownerIn(call.body)
  const { image } = context.metadata
  assertPossible(image.cluster, owner, config)
  if (owner?.kind === 'group') {
    const topic = image.topic(queueLogNameOf(owner.name))?.config[QUEUE_TOPIC] || owner.name
    requireAll(context.security.accessOf(call.caller), permissionsForSelection(config, topic))
  }

  const decide = (): Intent =>
    owner === null
      ? { type: 'ChangeClusterConfigCommand', config }
      : { type: 'ChangeOwnConfigCommand', ...owner, config }
  if (call.body.validateOnly === true) proposer.check(decide())
  else await proposer.submit(writeOf(context, call), decide)
  return view(context, call.caller)
})

/** Null: all brokers. */
function ownerIn({ broker, group }: ChangeConfigsBody): ConfigOwner | null {
  if (broker === undefined) return group === undefined ? null : { kind: 'group', name: group }
  if (group === undefined) return { kind: 'broker', name: `${broker}` }
  throw new DmqError('INVALID_REQUEST', 'broker and group are both given; configs are of one of them')
}

/** Refuses impossible configs before they get to the log. */
function assertPossible(
  cluster: ClusterRow,
  owner: ConfigOwner | null,
  config: Readonly<Record<string, string | null>>,
): void {
  for (const [name, value] of Object.entries(config)) {
    const checked =
      owner === null
        ? checkClusterConfig(name, value)
        : checkOwnConfig(owner.kind, name, value, undefined, cluster.config)
    if ('fault' in checked) throw new DmqError('INVALID_CONFIG', checked.fault)
  }
}

function view({ metadata: { image }, security }: Context, caller: Caller) {
  const access = security.accessOf(caller)
  const { config = {}, ownConfigs } = image.cluster
  return {
    version: image.version,
    config: access.sees(onCluster('DESCRIBE_CONFIGS')) ? config : {},
    ...(ownConfigs === undefined ? {} : { own: ownConfigs.filter(own => seesOwnConfig(access, own)) }),
  }
}
