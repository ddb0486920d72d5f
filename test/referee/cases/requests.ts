import type { InTransaction } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { fetch, initProducerId, LATEST, listOffsets, produce } from '../../harness/kafka/apis.ts'
import {
  fetchRequest,
  offsetRequest,
  produceRequest,
  TIMEOUT_MS,
  type Topic,
} from '../../harness/kafka/requests.ts'
import type { Stage } from '../stage.ts'

export function write(stage: Stage, topic: Topic, records: Buffer, index = 0) {
  return stage.prepare(produce, 9, produceRequest(topic, records, { index }))
}

/** Compares all that a partition holds. */
export function readAll(stage: Stage, topic: Topic, what = 'all records', isolationLevel = 0) {
  return stage.ask(what, fetch, 12, fetchRequest(topic, {}, { isolationLevel }))
}

export function readEnd(stage: Stage, topic: Topic, what = 'the end', isolationLevel = 0) {
  return stage.ask(what, listOffsets, 7, offsetRequest(topic, LATEST, {}, isolationLevel))
}

export async function newProducer(
  stage: Stage,
  transactionalId: string | null = null,
): Promise<InTransaction> {
  const { producerId, producerEpoch } = await stage.prepare(initProducerId, 4, {
    transactionalId,
    transactionTimeoutMs: TIMEOUT_MS,
  })
  return { producerId, producerEpoch }
}
