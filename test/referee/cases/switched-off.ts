import type { AnyApi } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  addRaftVoter,
  createDelegationToken,
  describeDelegationToken,
  expireDelegationToken,
  removeRaftVoter,
  renewDelegationToken,
  SHARE_STATE_APIS,
  streamsGroupDescribe,
  streamsGroupHeartbeat,
  streamsGroupTopologyDescriptionUpdate,
  unregisterController,
  updateFeatures,
} from '../../harness/kafka/apis.ts'
import { TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'
import { ShareScene } from './share-scene.ts'

const NAME = 'switched off'
const hmac = Buffer.from('no token')
const somebody = { principalType: 'User', principalName: 'somebody' }
const voter = { clusterId: null, voterId: 9, voterDirectoryId: '11111111-2222-3333-4444-555555555555' }

const SAFE_DOWNGRADE = 2

/** Kafka has this feature on by default. DMQ lacks it, and refuses this request. */
function setLevel(stage: Stage, maxVersionLevel: 0 | 1): Promise<unknown> {
  const upgradeType = maxVersionLevel === 0 ? SAFE_DOWNGRADE : 1
  const featureUpdates = [{ feature: 'streams.version', maxVersionLevel, upgradeType }]
  return stage.prepare(updateFeatures, 2, { timeoutMs: TIMEOUT_MS, featureUpdates })
}

const otherGroups: Case = {
  name: `groups of Streams and the share coordinator, ${NAME}`,
  isAlone: true,
  hasRights: false,
  async play(stage) {
    // Kafka has a share coordinator from its first share group on, whichever case has made that.
    const { name: topicName, topicId } = (await ShareScene.start(stage, [])).topic
    const groupId = stage.name('other')
    const member = { groupId, memberId: 'AAAAAAAAAAAAAAAAAAAAAw' }
    const topics = [{ topicId, partitions: [{ partition: 0 }] }]
    const subtopologies = [{ subtopologyId: '0', sourceTopics: [topicName], nodes: [{ name: 'source' }] }]
    const requests: readonly (readonly [AnyApi, object])[] = [
      [streamsGroupHeartbeat, { ...member, topology: { epoch: 0, subtopologies } }],
      [streamsGroupDescribe, { groupIds: [groupId] }],
      [streamsGroupTopologyDescriptionUpdate, { ...member, topologyDescription: { subtopologies } }],
      ...SHARE_STATE_APIS.map(api => [api, { groupId, topics }] as const),
    ]
    await setLevel(stage, 0)
    for (const [api, request] of requests)
      for (let version = api.versions.min; version <= api.versions.max; version++)
        await stage.ask('one', api, version, request as never)
    await setLevel(stage, 1)
  },
}

/** APIs that Kafka lists, and refuses unless its operator has switched them on. */
export const SWITCHED_OFF_CASES = [
  inVersions(createDelegationToken, [], NAME, (stage, version) =>
    stage.ask('for the caller', createDelegationToken, version, {
      ownerPrincipalType: null,
      ownerPrincipalName: null,
      renewers: [somebody],
      maxLifetimeMs: -1,
    }),
  ),
  inVersions(renewDelegationToken, [], NAME, (stage, version) =>
    stage.ask('one', renewDelegationToken, version, { hmac, renewPeriodMs: -1 }),
  ),
  inVersions(expireDelegationToken, [], NAME, (stage, version) =>
    stage.ask('one', expireDelegationToken, version, { hmac, expiryTimePeriodMs: -1 }),
  ),
  inVersions(describeDelegationToken, [], NAME, async (stage, version) => {
    await stage.ask('all', describeDelegationToken, version, { owners: null })
    await stage.ask('of one owner', describeDelegationToken, version, { owners: [somebody] })
  }),
  inVersions(addRaftVoter, [], NAME, (stage, version) =>
    stage.ask('one', addRaftVoter, version, {
      ...voter,
      timeoutMs: TIMEOUT_MS,
      // A static quorum refuses before it looks at the address.
      listeners: [{ name: 'CONTROLLER', host: '127.0.0.1', port: 0 }],
      ackWhenCommitted: true,
    }),
  ),
  inVersions(removeRaftVoter, [], NAME, (stage, version) =>
    stage.ask('one', removeRaftVoter, version, voter),
  ),
  inVersions(unregisterController, [], NAME, (stage, version) =>
    stage.ask('one', unregisterController, version, { controllerId: voter.voterId }),
  ),
  otherGroups,
].flat()
