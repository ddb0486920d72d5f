import * as fc from 'fast-check'
import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  describeTransactions,
  endTxn,
  fetch,
  offsetFetch,
  produce,
  txnOffsetCommit,
} from '../../harness/kafka/apis.ts'
import type { Topic } from '../../harness/kafka/requests.ts'
import { commitTopics, fetchRequest, offsetFetchRequest } from '../../harness/kafka/requests.ts'
import { newProducer } from '../cases/requests.ts'
import { adding, type Owner, writing } from '../cases/transactions.ts'
import type { Stage } from '../stage.ts'
import { kindOf, move, often, type SequenceKind, slip } from './sequence.ts'

const [owner, partition, epochOffBy] = [fc.nat(1), fc.nat(1), slip(-1)]
const moves = fc.oneof(
  move('start again', { owner }),
  often(
    move('write', { owner, partition, epochOffBy, isAdded: fc.constantFrom(true, true, true, false) }),
    5,
  ),
  often(move('offset', { owner, offset: fc.nat(9), epochOffBy }), 2),
  often(move('end', { owner, committed: fc.boolean(), epochOffBy }), 3),
  often(move('read', { owner, partition, fetchOffset: fc.nat(3) }), 2),
)

type Producer = { owner: Owner; sequences: number[] }

async function start(stage: Stage, transactionalId: string): Promise<Producer> {
  return { owner: { transactionalId, ...(await newProducer(stage, transactionalId)) }, sequences: [0, 0] }
}

/** Kafka also names aborted transactions that begin behind the records of its answer. Clients never come to them. */
function withinReach({ topics }: ResponseOf<typeof fetch>) {
  const one = topics[0]!.partitions[0]!
  if (one.errorCode !== KAFKA_ERRORS.NONE) return { errorCode: one.errorCode }
  return {
    ...one,
    abortedTransactions: one.abortedTransactions?.filter(
      ({ firstOffset }) => firstOffset < one.lastStableOffset,
    ),
  }
}

async function look(stage: Stage, topic: Topic, wanted: object): Promise<void> {
  await stage.ask('committed', fetch, 12, fetchRequest(topic, wanted, { isolationLevel: 1 }), withinReach)
  await stage.ask(
    'stable',
    offsetFetch,
    8,
    offsetFetchRequest(stage.name('g'), topic, [0], { requireStable: true }),
  )
}

/** `isImplicit`: by KIP-890, where a write adds its partition, and each end gives a new epoch. */
function transactions(name: string, isImplicit: boolean): SequenceKind {
  return kindOf(name, moves, async (stage, all) => {
    const [topic, groupId] = [await stage.topic('a', {}, 2), stage.name('g')]
    const producers: Producer[] = []
    for (const id of [stage.name('t0'), stage.name('t1')]) {
      // Twice, so that there is an older epoch.
      await start(stage, id)
      producers.push(await start(stage, id))
    }
    for (const one of all) {
      const { owner, sequences } = producers[one.owner]!
      const who = {
        ...owner,
        producerEpoch: owner.producerEpoch + ('epochOffBy' in one ? one.epochOffBy : 0),
      }
      if (one.do === 'start again') producers[one.owner] = await start(stage, owner.transactionalId)
      else if (one.do === 'read') await look(stage, topic, one)
      else if (one.do === 'write') {
        if (!isImplicit && one.isAdded)
          await stage.ask('asked', addPartitionsToTxn, 3, adding(who, topic, [one.partition]))
        // An older epoch goes on where it was: the repeat of a batch whose transaction has ended is a known difference.
        const sequence = sequences[one.partition]! + (one.epochOffBy === 0 ? 0 : 100)
        const request = writing(who, topic, sequence, one.partition)
        const { topics } = await stage.ask('asked', produce, isImplicit ? 12 : 11, request)
        if (topics[0]!.partitions[0]!.errorCode === KAFKA_ERRORS.NONE) sequences[one.partition]! += 1
      } else if (one.do === 'offset') {
        if (!isImplicit) await stage.ask('asked', addOffsetsToTxn, 3, { ...who, groupId })
        await stage.ask('asked', txnOffsetCommit, isImplicit ? 5 : 4, {
          ...who,
          groupId,
          topics: commitTopics(topic, one.offset),
        })
      } else {
        const { errorCode, producerEpoch } = await stage.ask('asked', endTxn, isImplicit ? 5 : 4, {
          ...who,
          committed: one.committed,
        })
        if (isImplicit && errorCode === KAFKA_ERRORS.NONE && producerEpoch > owner.producerEpoch)
          producers[one.owner] = { owner: { ...owner, producerEpoch }, sequences: [0, 0] }
      }
    }
    const transactionalIds = producers.map(({ owner }) => owner.transactionalId)
    await stage.ask('at the end', describeTransactions, 0, { transactionalIds })
    for (const partition of [0, 1]) await look(stage, topic, { partition })
  })
}

export const TRANSACTION_SEQUENCES = [
  transactions('transactions', false),
  transactions('transactions by KIP-890', true),
]
