import { i8, i16, i32, i64, list, type Message, struct, text } from './fields.ts'
import { Versioned } from './versioned.ts'

/** Keys and values in `__transaction_state`, as Kafka writes them. Source: `TransactionLogKey.json`, `TransactionLogValue.json`. */
const KEY = 0
const VALUE = 1
const VALUE_FLEXIBLE = 1

const key = new Versioned({ transactionalId: text })
const valueFields = {
  producerId: i64,
  /** Producer id in the last transaction that has ended; -1: not known. */
  previousProducerId: i64.or(-1).tagged(0, 1),
  /** Producer id in the next transaction; -1: the same. */
  nextProducerId: i64.or(-1).tagged(1, 1),
  producerEpoch: i16,
  timeoutMs: i32,
  /** Place of the state in Kafka's list of states. */
  status: i8,
  partitions: list(struct({ topic: text, partitionIds: list(i32) })).nullable(),
  lastUpdateTimestamp: i64,
  startTimestamp: i64,
  /** The `transaction.version` of the client that has ended the transaction. */
  clientTransactionVersion: i16.tagged(2, 1),
}
const value = new Versioned(valueFields, VALUE_FLEXIBLE)

export type TransactionValue = Message<typeof valueFields>
/** A record of the topic. `value` null: the id is not used any more. */
export type TransactionRecord = {
  readonly transactionalId: string
  readonly value: TransactionValue | null
}

type Written = { readonly key: Buffer; readonly value: Buffer | null }

export function writeTransactionRecord(record: TransactionRecord): Written {
  return {
    key: key.write(KEY, { transactionalId: record.transactionalId }),
    value: record.value && value.write(VALUE, record.value),
  }
}

/** Reads a record. Null: it is of another kind. */
export function readTransactionRecord(record: Written): TransactionRecord | null {
  if (record.key.readInt16BE(0) !== KEY) return null
  const { transactionalId } = key.read(record.key)
  return { transactionalId, value: record.value && value.read(record.value) }
}
