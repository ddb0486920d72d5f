import {
  alterClientQuotas,
  alterPartitionReassignments,
  alterReplicaLogDirs,
  apiVersions,
  describeClientQuotas,
  describeCluster,
  describeLogDirs,
  describeQuorum,
  electLeaders,
  listPartitionReassignments,
  unregisterBroker,
  updateFeatures,
} from '../../harness/kafka/apis.ts'
import { batch, NO_TOPIC, TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { inVersions } from '../play.ts'
import { write } from './requests.ts'

const timeoutMs = TIMEOUT_MS

const versions = inVersions(apiVersions, [3, 4], 'requests', async (stage, version) => {
  const software = { clientSoftwareName: 'referee', clientSoftwareVersion: '1.0' }
  await stage.ask('ordinary', apiVersions, version, software)
  const outcome = (what: string, more: object) =>
    stage.ask(what, apiVersions, version, { ...software, ...more }, ({ errorCode }) => ({ errorCode }))
  for (const clientSoftwareName of ['', 'a b'])
    await outcome(`software "${clientSoftwareName}"`, { clientSoftwareName })
  const { clusterId } = await stage.prepare(describeCluster, 0, {})
  const places = {
    here: [clusterId, 1],
    'another node': [clusterId, 2],
    'another cluster': ['other', 1],
    'a cluster alone': [clusterId, -1],
    'a node alone': [null, 1],
  }
  for (const [what, [clusterId, nodeId]] of Object.entries(places)) await outcome(what, { clusterId, nodeId })
})

const clusters = inVersions(describeCluster, [1], 'requests', async (stage, version) => {
  await stage.ask('ordinary', describeCluster, version, {
    includeClusterAuthorizedOperations: true,
    includeFencedBrokers: true,
  })
  for (const endpointType of [0, 2, 3])
    await stage.ask(`endpoint type ${endpointType}`, describeCluster, version, { endpointType })
})

const quorums = inVersions(describeQuorum, [], 'requests', async (stage, version) => {
  // Ids, epochs and offsets of the controllers are each cluster's own.
  for (const [topicName, partitionIndex] of [
    ['__cluster_metadata', 0],
    ['__cluster_metadata', 1],
    ['other', 0],
  ] as const)
    await stage.ask(
      `${topicName}-${partitionIndex}`,
      describeQuorum,
      version,
      { topics: [{ topicName, partitions: [{ partitionIndex }] }] },
      ({ errorCode, topics }) => ({
        errorCode,
        topics: topics.map(one => ({
          ...one,
          partitions: one.partitions.map(({ errorCode, partitionIndex, currentVoters }) => ({
            errorCode,
            partitionIndex,
            voters: currentVoters.length,
          })),
        })),
      }),
    )
})

const folders = inVersions(describeLogDirs, [], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  await write(stage, topic, batch(3))
  const topics = [topic, NO_TOPIC].map(({ name }) => ({ topic: name, partitions: [0, 1, 2] }))
  const { results } = await stage.ask('known and unknown', describeLogDirs, version, { topics })
  await stage.ask('none', describeLogDirs, version, { topics: [] })
  for (const [what, path] of Object.entries({
    'to its folder': results[0]!.logDir,
    'to another': '/no/such',
  }))
    for (const version of [1, 2])
      await stage.ask(what, alterReplicaLogDirs, version, {
        dirs: [{ path, topics: topics.map(({ topic: name }) => ({ name, partitions: [0] })) }],
      })
})

const elections = inVersions(electLeaders, [1], 'requests', async (stage, version) => {
  const topicPartitions = [(await stage.topic('a')).name, NO_TOPIC.name].map(topic => ({
    topic,
    partitions: [0, 1],
  }))
  for (const electionType of [0, 1]) {
    await stage.ask(`type ${electionType}`, electLeaders, version, {
      electionType,
      topicPartitions,
      timeoutMs,
    })
    await stage.ask(`type ${electionType}, none`, electLeaders, version, {
      electionType,
      topicPartitions: [],
      timeoutMs,
    })
  }
})

const moves = inVersions(alterPartitionReassignments, [], 'requests', async (stage, version) => {
  const { name } = await stage.topic('a')
  const wanted: Record<string, object> = {
    'to where it is': {},
    'cancels none': { replicas: null },
    'to no broker': { replicas: [] },
    'to an unknown broker': { replicas: [9] },
    'to a negative broker': { replicas: [-1] },
    'to a broker twice': { replicas: [1, 1] },
    'an unknown partition': { partitionIndex: 1 },
    'a negative partition': { partitionIndex: -1 },
    'an unknown topic': { name: NO_TOPIC.name },
  }
  for (const [what, one] of Object.entries(wanted))
    await stage.ask(what, alterPartitionReassignments, version, {
      timeoutMs,
      topics: [{ name, ...one, partitions: [{ replicas: [1], ...one }] }],
    })
  for (const topics of [null, [], [name, NO_TOPIC.name].map(name => ({ name, partitionIndexes: [0, 1] }))])
    await stage.ask(`${topics?.length ?? 'all'} topics`, listPartitionReassignments, 0, { timeoutMs, topics })
})

const quotas = inVersions(alterClientQuotas, [], 'requests', async (stage, version) => {
  const [client, user] = ['client-id', 'user'].map(entityType => ({
    entityType,
    entityName: stage.name('q'),
  })) as [object, object]
  const rate = { key: 'producer_byte_rate', value: 1_000_000 }
  const entries: Record<string, readonly [entity: object[], ...ops: object[]]> = {
    'of a client': [[client], rate, { key: 'request_percentage', value: 12.5 }],
    'of a user with a client': [[user, client], rate],
    'removes one that is not set': [[user], { ...rate, remove: true }],
    'of nobody': [[], rate],
    'of a type twice': [[client, client], rate],
    'of an unknown type': [[{ entityType: 'planet', entityName: 'x' }], rate],
    'of an empty name': [[{ entityType: 'user', entityName: '' }], { ...rate, remove: true }],
    'of an address': [
      [{ entityType: 'ip', entityName: '192.0.2.1' }],
      { key: 'connection_creation_rate', value: 5 },
    ],
    'for mutations': [
      [{ entityType: 'user', entityName: stage.name('m') }],
      { key: 'controller_mutation_rate', value: 5 },
    ],
    'an unknown key': [[user], { key: 'no_such', value: 1 }],
    'a key twice': [[client], rate, rate],
    ...Object.fromEntries(
      [0, -1].map(value => [`a rate of ${value}`, [[user], { ...rate, value }] as const]),
    ),
  }
  for (const [what, [entity, ...ops]] of Object.entries(entries))
    await stage.ask(what, alterClientQuotas, version, { entries: [{ entity, ops }] })

  const named = (entityType: string, more = {}) => ({
    entityType,
    matchType: 0,
    match: stage.name('q'),
    ...more,
  })
  const filters: Record<string, object[]> = {
    'a client': [named('client-id')],
    'a user, with any client': [named('user'), named('client-id', { matchType: 2, match: null })],
    'a type twice': [named('user'), named('user')],
    'an unknown type': [named('planet')],
    'exact, without a name': [named('user', { match: null })],
    'the default, with a name': [named('user', { matchType: 1 })],
    'an unknown match': [named('user', { matchType: 9 })],
  }
  for (const [what, components] of Object.entries(filters))
    for (const strict of [true, false])
      await stage.ask(
        `${what}, strict: ${strict}`,
        describeClientQuotas,
        version,
        { components, strict },
        ({ errorCode, entries }) => ({
          errorCode,
          entries: entries?.toSorted((a, b) => a.entity.length - b.entity.length) ?? null,
        }),
      )
})

const features = inVersions(updateFeatures, [1], 'requests', async (stage, version) => {
  const update = (feature: string, maxVersionLevel: number) => ({ feature, maxVersionLevel, upgradeType: 1 })
  const lists = {
    none: [],
    unknown: [update('no.such', 1)],
    'to the level in force': [update('transaction.version', 2), update('group.version', 1)],
    'too high': [update('group.version', 99)],
  }
  for (const [what, featureUpdates] of Object.entries(lists))
    await stage.ask(what, updateFeatures, version, { timeoutMs, featureUpdates })
})

const removals = inVersions(unregisterBroker, [], 'requests', async (stage, version) => {
  for (const brokerId of [9, -1])
    await stage.ask(`broker ${brokerId}`, unregisterBroker, version, { brokerId })
})

export const CLUSTER_CASES = [
  versions,
  clusters,
  quorums,
  folders,
  elections,
  moves,
  quotas,
  features,
  removals,
].flat()
