import { i16, i32, i64, text } from '../fields.ts'
import { api } from './api.ts'

/** Makes the offsets of a group a part of a transaction. */
export const addOffsetsToTxn = api({
  key: 25,
  name: 'AddOffsetsToTxn',
  versions: [0, 4],
  flexible: 3,
  request: { transactionalId: text, producerId: i64, producerEpoch: i16, groupId: text },
  response: { throttleTimeMs: i32, errorCode: i16 },
})
