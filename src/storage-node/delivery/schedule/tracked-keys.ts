// The records of tracked jobs in a schedule. Each key is a prefix, a letter for its kind, and a name.

import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import {
  headerIn,
  SCHEDULE_HEADERS,
  TRACKED_PREFIX,
} from '../../../shared/protocol/kafka/scheduled-record.ts'
import { LISTS, type List, type Row } from '../../queues/tracked/status-table.ts'

/** Those in capitals are rows of the table. The others are found by the offsets that these have. */
const KINDS = {
  status: 'S',
  note: 'N',
  /** The last request of a client, with its response. */
  client: 'C',
  events: 'E',
  batch: 'B',
  counters: 'T',
  /** The large result of a job that is not kept. It expires with its event. */
  eventResult: 'R',
  data: 'd',
  logLine: 'l',
  result: 'r',
  snapshotPart: 'p',
  snapshot: 's',
} as const
export type Kind = keyof typeof KINDS

const PREFIX = TRACKED_PREFIX.toString()

export function keyOf(kind: Kind, name: string | number = ''): Buffer {
  return Buffer.from(`${PREFIX}${KINDS[kind]}${name}`)
}

export function isOfKind(key: Buffer, kind: Kind): boolean {
  return key[PREFIX.length] === KINDS[kind].charCodeAt(0)
}

export function isRowKey(key: Buffer): boolean {
  return key[PREFIX.length]! < 'a'.charCodeAt(0)
}

export type Placing = Pick<Row, 'list' | 'sortKey' | 'turn'>

/** The header tells the row, so a leader that loads it need not parse its value. No client can write that header. */
export function rowRecord(key: Buffer, json: string, { list, sortKey, turn }: Placing): KeyAndValue {
  const placing = Buffer.from(`${list} ${sortKey} ${turn}`)
  return { key, value: Buffer.from(json), headers: [{ name: SCHEDULE_HEADERS.state, value: placing }] }
}

/** Null: it is a tombstone. */
export function placingIn(record: KeyAndValue): Placing | null {
  const [list, sortKey, turn] = headerIn(record, SCHEDULE_HEADERS.state)?.toString().split(' ') ?? []
  return LISTS.includes(list as List)
    ? { list: list as List, sortKey: Number(sortKey), turn: Number(turn) }
    : null
}

export function tombstone(key: Buffer): KeyAndValue {
  return { key, value: null }
}
