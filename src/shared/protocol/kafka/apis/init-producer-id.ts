import { i16, i32, i64, text } from '../fields.ts'
import { api } from './api.ts'

/** Gives an id to a producer that wants each batch to be written once. */
export const initProducerId = api({
  key: 22,
  name: 'InitProducerId',
  versions: [0, 5],
  flexible: 2,
  request: {
    transactionalId: text.nullable(),
    transactionTimeoutMs: i32,
    producerId: i64.since(3).or(-1),
    producerEpoch: i16.since(3).or(-1),
  },
  response: { throttleTimeMs: i32, errorCode: i16, producerId: i64.or(-1), producerEpoch: i16 },
  refuse: () => ({ producerEpoch: -1 }),
})
