import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  consumerGroupHeartbeat,
  deleteGroups,
  describeGroups,
  describeProducers,
  describeTransactions,
  endTxn,
  initProducerId,
  listOffsets,
  listTransactions,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  produce,
  txnOffsetCommit,
  writeTxnMarkers,
} from '../../harness/kafka/apis.ts'
import type { Topic } from '../../harness/kafka/requests.ts'
import {
  batch,
  commitTopics,
  joining,
  NO_TOPIC,
  offsetFetchRequest,
  offsetRequest,
  produceRequest,
  TIME,
  TIMEOUT_MS,
} from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'
import { soleMember } from './classic-groups.ts'
import { newProducer, readAll, readEnd } from './requests.ts'

export type Owner = {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** Returns a producer in its second epoch, so that there is an older one. */
async function ownerOf(stage: Stage, name = 't'): Promise<Owner> {
  const transactionalId = stage.name(name)
  await newProducer(stage, transactionalId)
  return { transactionalId, ...(await newProducer(stage, transactionalId)) }
}

function impostors(stage: Stage): Record<string, Partial<Owner>> {
  return {
    'no id': { transactionalId: '' },
    'an unknown id': { transactionalId: stage.name('unknown') },
    'another producer id': { producerId: 987_654_321 },
    'an older epoch': { producerEpoch: 0 },
    'a later epoch': { producerEpoch: 9 },
  }
}

export const adding = (owner: Owner, { name }: Topic, partitions = [0]) => ({
  ...owner,
  topics: [{ name, partitions }],
})
export const writing = (owner: Owner, topic: Topic, sequence: number, index = 0) =>
  produceRequest(topic, batch(1, { producer: owner, sequence, isTransactional: true }), {
    transactionalId: owner.transactionalId,
    index,
  })
const look = (stage: Stage, what: string, { transactionalId }: Owner) =>
  stage.ask(what, describeTransactions, 0, { transactionalIds: [transactionalId] })

const ids = inVersions(initProducerId, [3, 4], 'with a transactional id', async (stage, version) => {
  const transactionalId = stage.name('t')
  const init = (what: string, more: object = {}) =>
    stage.ask(what, initProducerId, version, { transactionalId, transactionTimeoutMs: TIMEOUT_MS, ...more })
  await init('an empty id', { transactionalId: '' })
  for (const transactionTimeoutMs of [0, -1, 900_001, 900_000])
    await init(`a timeout of ${transactionTimeoutMs}`, { transactionTimeoutMs })
  const { producerId, producerEpoch } = await init('again')
  if (version >= 3) {
    for (const what of ['goes on', 'goes on, repeated']) await init(what, { producerId, producerEpoch })
    await init('an older epoch', { producerId, producerEpoch: 0 })
    await init('another producer id', { producerId: 987_654_321, producerEpoch: 0 })
    await init('an id without an epoch', { producerId })
    await init('goes on with an unknown id', {
      transactionalId: stage.name('unknown'),
      producerId,
      producerEpoch,
    })
  }
  const topic = await stage.topic('a')
  const owner = { transactionalId, ...(await newProducer(stage, transactionalId)) }
  await stage.prepare(addPartitionsToTxn, 3, adding(owner, topic))
  await stage.prepare(produce, 9, writing(owner, topic, 0))
  await init('takes over an open transaction')
  await look(stage, 'taken over', owner)
  await readAll(stage, topic, 'aborted', 1)
})

const additions = inVersions(addPartitionsToTxn, [2, 3], 'requests', async (stage, version) => {
  const [owner, topic] = [await ownerOf(stage), await stage.topic('a', {}, 2)]
  const add = (what: string, request: ReturnType<typeof adding>, verifyOnly = false) =>
    stage.ask(what, addPartitionsToTxn, version, { ...request, transactions: [{ ...request, verifyOnly }] })
  for (const [what, more] of Object.entries(impostors(stage)))
    await add(what, adding({ ...owner, ...more }, topic))
  await add('good and bad partitions', adding(owner, topic, [0, 2]))
  await add('unknown topic', adding(owner, NO_TOPIC))
  await look(stage, 'nothing is added', owner)
  await add('ordinary, and twice', adding(owner, topic, [0, 0]))
  if (version >= 4) await add('to verify', adding(owner, topic, [0, 1]), true)
  await look(stage, 'added', owner)
})

const offsetAdditions = inVersions(addOffsetsToTxn, [2], 'requests', async (stage, version) => {
  const owner = await ownerOf(stage)
  for (const [what, more] of Object.entries({ ...impostors(stage), ordinary: {}, again: {} }))
    await stage.ask(what, addOffsetsToTxn, version, { ...owner, groupId: 'g', ...more })
  await look(stage, 'added', owner)
})

const writes = inVersions(produce, [11, 12], 'in a transaction', async (stage, version) => {
  const [owner, topic] = [await ownerOf(stage), await stage.topic('a', {}, 2)]
  const send = (what: string, request: ReturnType<typeof writing>) =>
    stage.ask(what, produce, version, request)
  for (const [what, more] of Object.entries(impostors(stage)))
    await send(what, writing({ ...owner, ...more }, topic, 0))
  await send('to a partition that was not added', writing(owner, topic, 0, 1))
  if (version < 12) await stage.prepare(addPartitionsToTxn, 3, adding(owner, topic))
  for (const what of ['ordinary', 'repeated']) await send(what, writing(owner, topic, 0))
  await send('a gap', writing(owner, topic, 5))
  await send('an older epoch, while it is open', writing({ ...owner, producerEpoch: 0 }, topic, 1))
  await send('outside the transaction', produceRequest(topic, batch(1, { producer: owner, sequence: 1 })))
  await send('by a producer without one', produceRequest(topic, batch(1)))
  await readAll(stage, topic, 'open', 1)
  await readEnd(stage, topic, 'the stable end', 1)
  for (const time of [-3, TIME])
    await stage.ask(`time ${time}, while it is open`, listOffsets, 7, offsetRequest(topic, time, {}, 1))
  await stage.ask('open', describeProducers, 0, { topics: [{ name: topic.name, partitionIndexes: [0] }] })
  await stage.prepare(endTxn, version < 12 ? 3 : 5, { ...owner, committed: false })
  await send('late', writing(owner, topic, 1))
  await send('repeated late', writing(owner, topic, 0))
  await readAll(stage, topic, 'aborted', 1)
  await stage.ask('aborted', describeProducers, 0, { topics: [{ name: topic.name, partitionIndexes: [0] }] })
})

const ends = inVersions(endTxn, [2, 4], 'requests', async (stage, version) => {
  const topic = await stage.topic('a')
  for (const committed of [true, false]) {
    const verb = committed ? 'commit' : 'abort'
    const end = (what: string, who: Owner, outcome = committed) =>
      stage.ask(`${verb}: ${what}`, endTxn, version, { ...who, committed: outcome })
    await end('of nothing', await ownerOf(stage, `idle-${verb}`))

    const owner = await ownerOf(stage, verb)
    if (version < 5) await stage.prepare(addPartitionsToTxn, 3, adding(owner, topic))
    await stage.prepare(produce, version < 5 ? 9 : 12, writing(owner, topic, 0))
    for (const [what, more] of Object.entries(impostors(stage))) await end(what, { ...owner, ...more })
    for (const what of ['ordinary', 'repeated']) await end(what, owner)
    await end('the other outcome', owner, !committed)
    await look(stage, `${verb}: afterwards`, owner)
  }
  await readAll(stage, topic, 'both', 1)
})

const commits = inVersions(txnOffsetCommit, [3, 4, 5], 'requests', async (stage, version) => {
  const [owner, topic] = [await ownerOf(stage), await stage.topic('a')]
  const member = await soleMember(stage, 'g')
  const { groupId } = member
  const commit = (what: string, more: object, topics = commitTopics(topic, 5)) =>
    stage.ask(what, txnOffsetCommit, version, { ...owner, groupId, topics, ...more })
  const add = async (id: string) =>
    version < 5 && stage.prepare(addOffsetsToTxn, 3, { ...owner, groupId: id })
  if (version < 5) await commit('not added', {})
  await add(groupId)
  for (const [what, more] of Object.entries(impostors(stage))) await commit(what, more)
  await commit('unknown topic', {}, commitTopics(NO_TOPIC, 1))
  await commit('too much metadata', {}, commitTopics(topic, 1, { committedMetadata: 'm'.repeat(4_097) }))
  await commit('an unknown member', { ...member, memberId: 'nobody' })
  await commit('a later generation', { ...member, generationId: 9 })
  await commit('by a member', member)
  for (const requireStable of [true, false])
    await stage.ask(
      `pending, stable: ${requireStable}`,
      offsetFetch,
      8,
      offsetFetchRequest(groupId, topic, [0], { requireStable }),
    )
  await stage.ask(
    'all, pending',
    offsetFetch,
    8,
    offsetFetchRequest(groupId, null, [], { requireStable: true }),
  )

  const [unknown, newer] = [stage.name('unknown'), stage.name('newer')]
  const { memberEpoch } = await stage.prepare(consumerGroupHeartbeat, 1, joining(newer, 'm', [topic]))
  for (const id of [unknown, newer]) await add(id)
  await commit('a member of an unknown group', { ...member, groupId: unknown })
  await commit('a wrong epoch in a consumer group', {
    groupId: newer,
    memberId: 'm',
    generationId: memberEpoch + 1,
  })
  await stage.prepare(endTxn, version < 5 ? 3 : 5, { ...owner, committed: true })
  await stage.ask(
    'committed',
    offsetFetch,
    8,
    offsetFetchRequest(groupId, topic, [0], { requireStable: true }),
  )
})

const deletions: Case = {
  name: 'offsets of an open transaction, deleted',
  async play(stage) {
    const topic = await stage.topic('a', {}, 2)
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0 }] }]
    for (const deleted of ['offset', 'group'])
      for (const before of ['nothing', 'an offset', 'a later offset'])
        for (const again of [false, true]) {
          const what = `the ${deleted}, beside ${before}${again ? ', and sent again' : ''}`
          const groupId = stage.name(what.replaceAll(/\W+/g, '-'))
          const owner = await ownerOf(stage, `t-${groupId.slice(stage.name('').length)}`)
          const commit = (offset: number) =>
            stage.prepare(offsetCommit, 8, { groupId, topics: commitTopics(topic, offset) })
          const send = (offset: number, partitionIndex = 0) =>
            stage.prepare(txnOffsetCommit, 5, {
              ...owner,
              groupId,
              topics: commitTopics(topic, offset, { partitionIndex }),
            })
          const read = async (when: string): Promise<void> => {
            const request = offsetFetchRequest(groupId, topic, [0, 1], { requireStable: true })
            await stage.ask(`${what}: ${when}`, offsetFetch, 8, request)
            await stage.ask(`${what}: ${when}`, describeGroups, 5, { groups: [groupId] })
          }

          if (before === 'an offset') await commit(3)
          await send(5)
          await send(6, 1)
          if (before === 'a later offset') await commit(7)
          await read('open')
          if (deleted === 'offset') await stage.ask(what, offsetDelete, 0, { groupId, topics })
          else await stage.ask(what, deleteGroups, 2, { groupsNames: [groupId] })
          await read('deleted')
          if (again) await send(9)
          await stage.ask(what, endTxn, 5, { ...owner, committed: true })
          await read('committed')
        }
  },
}

const markers = inVersions(writeTxnMarkers, [], 'requests', async (stage, version) => {
  const [owner, topic] = [await ownerOf(stage), await stage.topic('a', {}, 2)]
  const { producerId, producerEpoch } = owner
  const mark = (what: string, more: object = {}, topics = [{ name: topic.name, partitionIndexes: [0] }]) =>
    stage.ask(what, writeTxnMarkers, version, {
      markers: [
        { producerId, producerEpoch, coordinatorEpoch: 5, transactionResult: false, topics, ...more },
      ],
    })
  const producers = (what: string) =>
    stage.ask(what, describeProducers, 0, { topics: [{ name: topic.name, partitionIndexes: [0] }] })
  await stage.prepare(addPartitionsToTxn, 3, adding(owner, topic))
  await stage.prepare(produce, 9, writing(owner, topic, 0))

  await mark('an unknown topic', {}, [{ name: NO_TOPIC.name, partitionIndexes: [0] }])
  await mark('an unknown partition', {}, [{ name: topic.name, partitionIndexes: [2, -1] }])
  await mark('an older epoch', { producerEpoch: 0 })
  if (version >= 2) await mark('the same epoch, where it must rise', { transactionVersion: 2 })
  await readAll(stage, topic, 'still open', 1)
  await mark('an abort')
  await readAll(stage, topic, 'aborted', 1)
  await producers('aborted')

  await stage.prepare(produce, 9, writing(owner, topic, 1))
  await mark('an older coordinator', { coordinatorEpoch: 4 })
  await mark('both are older', { producerEpoch: 0, coordinatorEpoch: 4 })
  await mark('a commit, with a later epoch', {
    transactionResult: true,
    producerEpoch: producerEpoch + 1,
    transactionVersion: 2,
  })
  await readAll(stage, topic, 'committed', 1)
  await producers('committed')
  await stage.ask('the earlier epoch is fenced', produce, 9, writing(owner, topic, 2))
  await mark('an older epoch, after the end')

  await mark('repeated', { transactionResult: true, producerEpoch: producerEpoch + 1, transactionVersion: 2 })
  await mark('an unknown producer', { producerId: 987_654_321 })
  await stage.ask('markers that end nothing', listOffsets, 7, offsetRequest(topic))
})

const lists = inVersions(listTransactions, [1], 'requests', async (stage, version) => {
  const [idle, open] = [await ownerOf(stage, 'idle'), await ownerOf(stage, 'open')]
  await stage.prepare(addPartitionsToTxn, 3, adding(open, await stage.topic('a')))
  const filters: Record<string, object> = {
    all: {},
    states: { stateFilters: ['Ongoing', 'ongoing', 'Dead', 'PrepareEpochFence'] },
    'an unknown state alone': { stateFilters: ['no such'] },
    producers: { producerIdFilters: [idle.producerId] },
    'open for an hour': { durationFilter: 3_600_000 },
    ...Object.fromEntries(
      ['.*-op.n', 'open', '', '('].map(transactionalIdPattern => [
        `pattern "${transactionalIdPattern}"`,
        { transactionalIdPattern },
      ]),
    ),
  }
  await stage.ask('all kinds', describeTransactions, 0, {
    transactionalIds: [idle.transactionalId, open.transactionalId, stage.name('unknown'), ''],
  })
  for (const [what, filter] of Object.entries(filters))
    await stage.ask(what, listTransactions, version, filter, answer => ({
      ...answer,
      transactionStates: answer.transactionStates.filter(one => stage.isOwn(one.transactionalId)),
    }))
})

/** Each runs alone: Kafka checks the writes of several producers together, and words its errors for the version of the first. */
export const TRANSACTION_CASES: Case[] = [
  ids,
  additions,
  offsetAdditions,
  writes,
  ends,
  commits,
  deletions,
  markers,
  lists,
]
  .flat()
  .map((one): Case => ({ ...one, isAlone: true }))
