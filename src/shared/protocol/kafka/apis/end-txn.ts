import { bool, i16, i32, i64, text } from '../fields.ts'
import { api } from './api.ts'

/** Commits or aborts a transaction. */
export const endTxn = api({
  key: 26,
  name: 'EndTxn',
  versions: [0, 5],
  flexible: 3,
  request: { transactionalId: text, producerId: i64, producerEpoch: i16, committed: bool },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    producerId: i64.since(5).or(-1),
    producerEpoch: i16.since(5).or(-1),
  },
})
