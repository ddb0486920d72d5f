import { recordBytes } from '../../../src/shared/protocol/kafka/records.ts'
import { batchOf, OPENED_BOMB, SNAPPY_CRUMBS } from './batches.ts'
import { accepted, exchange, type Sent, sent } from './exchange.ts'

/** The topic that these requests name. It has three partitions, and the first node leads them. */
export const BAIT = 'bait'

const MANY = 90_000
const LONG = 'x'.repeat(32_000)
const MEGABYTE = recordBytes({ key: null, value: Buffer.alloc(1_000_000) }, 0, 0)

type Attack = (ports: readonly number[]) => Promise<unknown>

/** Requests of a legal size that ask for far more memory or time than they have bytes. Each resolves as {@link exchange} does. */
export const GREEDY: Readonly<Record<string, Attack>> = {
  'ten million empty names': ports => {
    const request = sent('DescribeGroups', 5, {})
    const names = [Buffer.from('81ade204', 'hex'), Buffer.alloc(10_000_000, 1), Buffer.alloc(2)]
    return exchange(ports[0]!, {
      ...request,
      frame: Buffer.concat([request.frame.subarray(0, -3), ...names]),
    })
  },
  'the configs of a topic, again and again': atFirst('DescribeConfigs', 4, {
    resources: Array(MANY).fill({ resourceType: 2, resourceName: BAIT, configurationKeys: null }),
    includeSynonyms: true,
    includeDocumentation: true,
  }),
  'a long name in the error of every feature': atFirst('UpdateFeatures', 1, {
    featureUpdates: [LONG, ...names()].map(feature => ({ feature })),
  }),
  'a request to the controller for each name': atFirst('DeleteTopics', 4, { topicNames: names() }),
  'a topic by its id, under many names': async ports => {
    const { answer } = await accepted(
      ports,
      sent('Metadata', 12, { topics: [{ name: '__consumer_offsets' }] }),
    )
    const topics = names().map(name => ({ name, topicId: answer.topics[0].topicId }))
    return exchange(ports[0]!, sent('Metadata', 12, { topics, allowAutoTopicCreation: false }))
  },
  'a long name for each partition of an election': atFirst('ElectLeaders', 2, {
    topicPartitions: [{ topic: LONG, partitions: names().map(Number) }],
  }),
  'a long group id in each committed offset': async ports => {
    const { port } = await accepted(ports, commit(LONG, 1))
    return exchange(port, commit(LONG, MANY))
  },
  'a long group id in each deleted offset': async ports => {
    const { port } = await accepted(ports, commit(LONG, 1))
    return exchange(port, sent('OffsetDelete', 0, { groupId: LONG, topics: repeated({}) }))
  },
  'the metadata of an offset, again and again': async ports => {
    const { port } = await accepted(ports, commit('wordy', 1, 'x'.repeat(4_000)))
    const topics = [{ name: BAIT, partitionIndexes: Array(MANY).fill(0) }]
    return exchange(port, sent('OffsetFetch', 7, { groupId: 'wordy', topics }))
  },
  'a large group, again and again': async ports => {
    const member = { groupId: 'large', sessionTimeoutMs: 600_000, protocolType: 'other' }
    const protocols = [{ name: 'any', metadata: MEGABYTE }]
    const { port, answer } = await accepted(ports, sent('JoinGroup', 0, { ...member, protocols }))
    await accepted([port], sent('SyncGroup', 0, { ...member, ...answer }))
    return exchange(port, sent('DescribeGroups', 0, { groups: Array(2_200).fill('large') }))
  },
  'a search in a compression bomb, again and again': async ports => {
    const port = await written(ports, 0, batchOf(OPENED_BOMB))
    return exchange(port, sent('ListOffsets', 5, { topics: repeated({ timestamp: 0 }) }))
  },
  'a search in a batch of very many compressed pieces': async ports => {
    const port = await written(ports, 1, batchOf(SNAPPY_CRUMBS))
    return exchange(port, sent('ListOffsets', 5, { topics: repeated({ partitionIndex: 1 }, 1) }))
  },
  'a batch that is read and does not fit, again and again': async ports => {
    const port = await written(ports, 2, batchOf([0, MEGABYTE]))
    const topics = repeated({ partition: 2, partitionMaxBytes: 1 })
    return exchange(port, sent('Fetch', 11, { maxBytes: 10_000_000, topics }))
  },
}

function atFirst(name: string, version: number, request: object): Attack {
  return ports => exchange(ports[0]!, sent(name, version, request))
}

function names(): string[] {
  return Array.from({ length: MANY }, (_, i) => `${i}`)
}

function repeated(partition: object, count = MANY): object[] {
  return [{ name: BAIT, partitions: Array(count).fill(partition) }]
}

function commit(groupId: string, count: number, committedMetadata = ''): Sent {
  return sent('OffsetCommit', 8, { groupId, topics: repeated({ committedMetadata }, count) })
}

/** Resolves with the port of the leader. */
async function written(ports: readonly number[], index: number, records: Buffer): Promise<number> {
  const request = {
    transactionalId: null,
    acks: -1,
    timeoutMs: 60_000,
    topics: repeated({ index, records }, 1),
  }
  return (await accepted(ports, sent('Produce', 9, request))).port
}
