import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import {
  GROUPS_TOPIC,
  INTERNAL_PARTITIONS,
  partitionOfId,
} from '../../src/shared/metadata/internal-topics.ts'
import { describeGroups } from '../../src/shared/protocol/kafka/apis/describe-groups.ts'
import { findCoordinator, GROUP } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { groupHeartbeat } from '../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import { joinGroup } from '../../src/shared/protocol/kafka/apis/join-group.ts'
import { syncGroup } from '../../src/shared/protocol/kafka/apis/sync-group.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const { NONE, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS } = KAFKA_ERRORS
const GROUP_ID = 'readers'

let cluster: InnerCluster
const clients: RawClient[] = []

before(async () => {
  cluster = await InnerCluster.start(3)
})
after(async () => {
  for (const client of clients) client.close()
  await cluster?.[Symbol.asyncDispose]()
})

async function connect(brokerId: number): Promise<RawClient> {
  const node = cluster.storage.find(({ entry }) => entry.id === brokerId)!
  const client = await RawClient.connect(await kafkaPort(cluster, node))
  clients.push(client)
  return client
}

/** Returns the coordinator that all nodes name; null: they do not agree, or know none. */
async function coordinator(nodes: readonly RawClient[]): Promise<number | null> {
  const request = { key: GROUP_ID, keyType: GROUP, coordinatorKeys: [] }
  const answers = await Promise.all(nodes.map(node => node.ask(findCoordinator, 3, request)))
  const [first] = answers
  return answers.every(({ errorCode, nodeId }) => errorCode === NONE && nodeId === first!.nodeId)
    ? first!.nodeId
    : null
}

function join(client: RawClient, groupInstanceId: string): void {
  client.send(joinGroup, 5, {
    groupId: GROUP_ID,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 300_000,
    memberId: '',
    groupInstanceId,
    protocolType: 'consumer',
    reason: null,
    protocols: [{ name: 'range', metadata: Buffer.from('topics') }],
  })
}

/** Lets another replica lead the partition that keeps the group. */
async function moveCoordinator(before: number): Promise<void> {
  const partition = `${GROUPS_TOPIC}-${partitionOfId(GROUP_ID, INTERNAL_PARTITIONS)}`
  const others = cluster.storage.map(({ entry }) => entry.id).filter(id => id !== before)
  await cluster.dmq('reassign', 'start', `${partition}=${[...others, before].join()}`)
  await cluster.dmq('leader', 'elect', partition)
}

test('a coordinator sends all who wait to the next one, which all nodes name and which knows the members', async () => {
  const nodes = await Promise.all(cluster.storage.map(({ entry }) => connect(entry.id)))
  const before = await until('all nodes name one coordinator', () => coordinator(nodes))
  const member = await connect(before)
  join(member, 'one')
  const { memberId, generationId } = await member.answer(joinGroup, 5)
  const caller = { groupId: GROUP_ID, memberId, generationId, groupInstanceId: 'one' }
  const plain = { protocolType: null, protocolName: null }
  const synced = await member.ask(syncGroup, 3, {
    ...caller,
    ...plain,
    assignments: [{ memberId, assignment: Buffer.from('all') }],
  })
  assert.equal(synced.errorCode, NONE)

  const waiting = [await connect(before), await connect(before)]
  for (const [i, client] of waiting.entries()) join(client, `waits ${i}`)
  const request = { groups: [GROUP_ID], includeAuthorizedOperations: false }
  await until('both wait for the first member', async () => {
    const { groups } = await member.ask(describeGroups, 5, request)
    return groups[0]!.members.length === 3
  })
  await moveCoordinator(before)
  for (const client of waiting) assert.equal((await client.answer(joinGroup, 5)).errorCode, NOT_COORDINATOR)

  const next = await until('all nodes name another one', async () => {
    const named = await coordinator(nodes)
    return named === before ? null : named
  })
  assert.equal((await member.ask(groupHeartbeat, 4, caller)).errorCode, NOT_COORDINATOR)
  const another = await connect(next)
  const known = await until('the next one has read what it needs', async () => {
    const answer = await another.ask(syncGroup, 3, { ...caller, ...plain, assignments: [] })
    return answer.errorCode === COORDINATOR_LOAD_IN_PROGRESS ? null : answer
  })
  assert.deepEqual([known.errorCode, `${known.assignment}`], [NONE, 'all'])
})
