// Between the coordinators of transactions and the leaders of partitions.

import { addPartitionsToTxn, VERIFY_VERSION } from '../kafka/apis/add-partitions-to-txn.ts'
import { listTransactions as listApi } from '../kafka/apis/transactions.ts'
import { MARKERS_VERSION, writeTxnMarkers } from '../kafka/apis/write-txn-markers.ts'
import { bool, i16, i64 } from '../kafka/fields.ts'
import { binaryMessage, kafkaMessage } from './message.ts'

/** A partition's leader asks whether a producer may write there, or says that it is going to. */
export const verifyTransaction = kafkaMessage({
  name: 'verify',
  version: VERIFY_VERSION,
  isIdempotent: true,
  api: addPartitionsToTxn,
})

/** A coordinator tells a leader how a transaction has ended. */
export const writeMarkers = kafkaMessage({
  name: 'markers',
  version: MARKERS_VERSION,
  isIdempotent: true,
  api: writeTxnMarkers,
})

/** Asks for the transactions that a node coordinates. */
export const listTransactions = kafkaMessage({
  name: 'transactions',
  version: 1,
  isIdempotent: true,
  api: listApi,
})

/** Asks how the transaction of one producer epoch has ended. */
export const transactionOutcome = binaryMessage({
  name: 'outcome',
  version: 0,
  isIdempotent: true,
  request: { producerId: i64, producerEpoch: i16 },
  response: { isKnown: bool, isCommitted: bool },
})
