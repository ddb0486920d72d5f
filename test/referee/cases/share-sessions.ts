import {
  ACQUIRE_MODES,
  describeShareGroupOffsets,
  shareAcknowledge,
  shareFetch,
} from '../../harness/kafka/apis.ts'
import { batch, NO_TOPIC } from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import { write } from './requests.ts'
import {
  ACCEPT,
  acquiredIn,
  GAP,
  PATIENT,
  type Range,
  REJECT,
  RELEASE,
  RENEW,
  ShareScene,
} from './share-scene.ts'

const RENEWING = { isRenewAck: true, maxBytes: 0, minBytes: 0, maxRecords: 0 }

const limits: Case = {
  name: 'share groups: a limit of three records, and batches of ten',
  async play(stage) {
    const scene = await ShareScene.start(stage, [10, 10, 10])
    for (const [mode, shareAcquireMode] of [
      ...Object.entries(ACQUIRE_MODES),
      ['the rest of the batch', 0] as const,
    ]) {
      const request = scene.request('m', [], { ...PATIENT, maxRecords: 3, shareAcquireMode })
      await stage.ask(mode, shareFetch, 2, request, answer => acquiredIn(answer, true))
    }
    await scene.fetch('no bytes', 'm', { maxBytes: 0 })
    await scene.fetch('one byte', 'm', { ...PATIENT, maxBytes: 1 })
    await scene.fetch('nothing is left', 'm')
  },
}

const outcomes = inVersions(shareAcknowledge, [], 'outcomes in share groups', async (stage, version) => {
  const scene = await ShareScene.start(stage, [4, 4])
  scene.version = version
  await scene.fetch('m takes four', 'm', { ...PATIENT, maxRecords: 4 })
  await scene.fetch('n takes four', 'n', PATIENT)
  await scene.acknowledge("another's record", 'm', [[4, 4, ACCEPT]])
  await scene.acknowledge('a good and a bad range', 'm', [
    [0, 1, ACCEPT],
    [5, 5, ACCEPT],
  ])
  await scene.acknowledge('a range that ends with a bad record', 'm', [[3, 4, ACCEPT]])
  await scene.acknowledge('one type for each', 'm', [[0, 3, ACCEPT, GAP, RELEASE, REJECT]])
  await scene.acknowledge('below the start offset', 'm', [[0, 1, ACCEPT]])
  await scene.acknowledge('a record that is available', 'm', [[2, 2, ACCEPT]])
  await scene.acknowledge('a record that is done', 'm', [[3, 3, ACCEPT]])
  await scene.acknowledge('a record that does not exist', 'm', [[50, 50, ACCEPT]])
  await scene.fetch('with a bad acknowledgement', 'n', PATIENT, [[2, 2, ACCEPT]])
  await scene.fetch('releases and gets again', 'n', PATIENT, [
    [2, 2, ACCEPT],
    [4, 7, RELEASE],
  ])
})

const wrong = inVersions(shareFetch, [], 'wrong requests of share groups', async (stage, version) => {
  const scene = await ShareScene.start(stage, [6])
  scene.version = version
  await scene.fetch('no session', 'm', { shareSessionEpoch: 1 })
  await scene.fetch('closes no session', 'm', { shareSessionEpoch: -1 })
  await scene.acknowledge('no session', 'm', [[0, 0, ACCEPT]], { shareSessionEpoch: 1 })
  await scene.acknowledge('epoch 0', 'x', [[0, 0, ACCEPT]])
  await scene.fetch('opens with acknowledgements', 'y', {}, [[0, 0, ACCEPT]])
  for (const [what, more] of Object.entries({
    'no group': { groupId: null },
    'an empty group id': { groupId: '' },
    'no member': { memberId: null },
    'an empty member id': { memberId: '' },
    'a long member id': { memberId: 'm'.repeat(37) },
  })) {
    await scene.fetch(what, 'z', { ...more, shareSessionEpoch: 0 })
    await scene.acknowledge(what, 'z', [], { ...more, shareSessionEpoch: 1 })
  }

  await scene.fetch('opens', 'm', PATIENT)
  await scene.fetch('a later epoch', 'm', { shareSessionEpoch: 7 })
  await scene.acknowledge('a later epoch', 'm', [[0, 0, ACCEPT]], { shareSessionEpoch: 7 })
  const ranges: Record<string, Range[]> = {
    'out of order': [
      [3, 4, ACCEPT],
      [0, 1, ACCEPT],
    ],
    backwards: [[1, 0, ACCEPT]],
    'type 9': [[0, 0, 9]],
    'type -1': [[0, 0, -1]],
    'no type': [[0, 0]],
    'too few types': [[0, 2, ACCEPT, ACCEPT]],
    'a renewal that is not announced': [[0, 0, RENEW]],
  }
  for (const [what, some] of Object.entries(ranges)) {
    await scene.acknowledge(what, 'm', some)
    await scene.fetch(what, 'm', {}, some)
  }

  const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [ACCEPT] }]
  for (const [what, topicId, partitionIndex] of [
    ['topic', NO_TOPIC.topicId, 0],
    ['partition', scene.topic.topicId, 5],
  ] as const) {
    await scene.fetch(`an unknown ${what}`, what, { topics: [{ topicId, partitions: [{ partitionIndex }] }] })
    await scene.acknowledge(`an unknown ${what}`, what, [], {
      topics: [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }],
    })
  }
})

const renewals: Case = {
  name: 'share groups: renewals',
  async play(stage) {
    const scene = await ShareScene.start(stage, [3])
    await scene.fetch('takes', 'm', PATIENT)
    await scene.acknowledge('renews', 'm', [[0, 1, RENEW, ACCEPT]], { isRenewAck: true })
    await write(stage, scene.topic, batch(1))
    await scene.fetch('renews, and gets nothing', 'm', RENEWING, [[0, 0, RENEW]])
    await scene.acknowledge('renews what is done', 'm', [[1, 1, RENEW]], { isRenewAck: true })
    await scene.configure({ 'share.renew.acknowledge.enable': 'false' })
    await scene.acknowledge('may not renew', 'm', [[0, 0, RENEW]], { isRenewAck: true })
    await scene.fetch('renews, and wants records', 'm', { isRenewAck: true }, [[0, 0, RENEW]])
  },
}

const expiry: Case = {
  name: 'share groups: a lock ends, and then the last attempt',
  async play(stage) {
    const scene = await ShareScene.start(stage, [1], {
      'share.record.lock.duration.ms': '1000',
      'share.delivery.count.limit': '2',
    })
    await scene.fetch('m takes it', 'm', PATIENT)
    await scene.fetch('n gets it when the lock ends', 'n', PATIENT)
    await stage.until('the record has died', async () => {
      const { groups } = await stage.prepare(describeShareGroupOffsets, 1, {
        groups: [{ groupId: scene.groupId, topics: null }],
      })
      return groups[0]!.topics[0]!.partitions[0]!.lag === 0 || null
    })
    await scene.fetch('it comes no more', 'm')
  },
}

const late: Case = {
  name: 'share groups: an acknowledgement after the lock',
  async play(stage) {
    const scene = await ShareScene.start(stage, [1], {
      'share.record.lock.duration.ms': '1000',
      'share.delivery.count.limit': '10',
    })
    await scene.fetch('m takes it', 'm', PATIENT)
    await scene.fetch('n gets it when the lock ends', 'n', PATIENT)
    await scene.acknowledge('too late', 'm', [[0, 0, ACCEPT]])
  },
}

const endings: Case = {
  name: 'share groups: a session ends while it holds every other record',
  async play(stage) {
    const scene = await ShareScene.start(stage, [6], { 'share.delivery.count.limit': '10' })
    await (
      await stage.begin('m takes all', shareFetch, 2, scene.request('m', [], PATIENT), 'own', acquiredIn)
    )()
    await scene.acknowledge('every other', 'm', [
      [0, 0, ACCEPT],
      [2, 2, ACCEPT],
      [4, 4, ACCEPT],
    ])
    // Kafka may forget delivery counts when the last session of a group ends.
    await scene.fetch('another session stays', 'idle')
    stage.hangUp('own')
    await scene.take('n gets the rest when the connection breaks', 'n')
    await scene.acknowledge('n closes', 'n', [[1, 1, ACCEPT]], { shareSessionEpoch: -1 })
    await scene.take('o gets the rest', 'o')
    await scene.fetch('o closes', 'o', { shareSessionEpoch: -1 }, [[3, 3, ACCEPT]])
    await scene.take('p gets the rest', 'p')
    await scene.fetch('after the end', 'o')
  },
}

const reopened: Case = {
  name: 'share groups: a session is opened again on a new connection, and then the old one closes',
  async play(stage) {
    const scene = await ShareScene.start(stage, [2, 1])
    for (const [member, maxRecords] of [
      ['m', 2],
      ['witness', 1],
    ] as const)
      await (
        await stage.begin(
          `${member} takes`,
          shareFetch,
          2,
          scene.request(member, [], { ...PATIENT, maxRecords }),
          member,
          acquiredIn,
        )
      )()
    await scene.fetch('opens again', 'm', { shareSessionEpoch: 0 })
    stage.hangUp('m')
    stage.hangUp('witness')
    await scene.take('only the record of the other session comes again', 'n')
    await scene.acknowledge('the locks have stayed', 'm', [[0, 1, ACCEPT]])
  },
}

const lockLimit: Case = {
  name: 'share groups: a fetch at the limit of locks frees some',
  async play(stage) {
    const scene = await ShareScene.start(stage, [100, 3], { 'share.partition.max.record.locks': '100' })
    await scene.fetch('takes all locks', 'm', { ...PATIENT, maxRecords: 100 })
    await scene.fetch('at the limit', 'm')
    // A broker that waited would answer after the patience of the stage.
    await scene.fetch('with acknowledgements', 'm', { maxWaitMs: 50_000 }, [[0, 99, ACCEPT]])
  },
}

const waiting: Case = {
  name: 'share groups: a fetch waits for a record, and a partition is forgotten',
  async play(stage) {
    const scene = await ShareScene.start(stage, [1])
    await scene.fetch('opens', 'm', PATIENT)
    const answer = await stage.begin(
      'names no partition',
      shareFetch,
      2,
      scene.request('m', [], { ...PATIENT, topics: [] }),
      'own',
      acquiredIn,
    )
    await write(stage, scene.topic, batch(2))
    await answer()
    await write(stage, scene.topic, batch(1))
    const forgottenTopicsData = [{ topicId: scene.topic.topicId, partitions: [0] }]
    await scene.fetch('forgets it', 'm', { topics: [], forgottenTopicsData, maxWaitMs: 50 })
    await scene.acknowledge('in a forgotten partition', 'm', [[0, 2, ACCEPT]])
  },
}

const withoutTopic: Case = {
  name: 'share groups: a member that may not read the topic',
  hasRights: true,
  async play(stage) {
    const scene = await ShareScene.start(stage, [2])
    await scene.fetch('takes one', 'm', { ...PATIENT, maxRecords: 1 })
    stage.user = 'GROUP.READ'
    await scene.fetch('gets none', 'm', { maxWaitMs: 50 })
    await scene.acknowledge('cannot accept', 'm', [[0, 0, ACCEPT]])
    await scene.fetch('cannot accept', 'm', {}, [[0, 0, ACCEPT]])
  },
}

export const SHARE_SESSION_CASES = [
  limits,
  outcomes,
  wrong,
  renewals,
  expiry,
  late,
  endings,
  reopened,
  lockLimit,
  waiting,
  withoutTopic,
].flat()
