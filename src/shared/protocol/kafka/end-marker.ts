import { i16, i32 } from './fields.ts'
import { CONTROL, headerOf, type InTransaction, TRANSACTIONAL } from './record-batch.ts'
import { batchWith, recordsIn } from './records.ts'
import { Versioned } from './versioned.ts'

/**
 * The control record that ends a transaction in one partition. It says whether the transaction's records before it count. Source:
 * `ControlRecordType`, `EndTxnMarker.json`.
 */
export type EndMarker = InTransaction & {
  readonly isCommitted: boolean
  /** The leader epoch of the coordinator's partition. Markers of an older coordinator are refused. */
  readonly coordinatorEpoch: number
}

const VERSION = 0
const ABORT = 0
const COMMIT = 1

const key = new Versioned({ type: i16 })
const value = new Versioned({ coordinatorEpoch: i32 })

/** `timestamp`: epoch milliseconds. */
export function markerBatch(marker: EndMarker, timestamp: number): Buffer {
  const { isCommitted, coordinatorEpoch } = marker
  const record = {
    key: key.write(VERSION, { type: isCommitted ? COMMIT : ABORT }),
    value: value.write(VERSION, { coordinatorEpoch }),
  }
  return batchWith([record], { timestamp, producer: marker, attributes: TRANSACTIONAL | CONTROL })
}

/** Reads a control batch; null: it is something else than the end of a transaction. */
export function readMarker(batch: Buffer): EndMarker | null {
  const [record] = recordsIn(batch)
  if (record === undefined || record.key === null || record.value === null) return null
  const { type } = key.read(record.key)
  if (type !== ABORT && type !== COMMIT) return null
  const { producerId, producerEpoch } = headerOf(batch)
  const { coordinatorEpoch } = value.read(record.value)
  return { producerId, producerEpoch, coordinatorEpoch, isCommitted: type === COMMIT }
}
