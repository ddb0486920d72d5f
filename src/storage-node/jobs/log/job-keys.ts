// The records of jobs in a queue log. Each key is a prefix, a letter for its kind, and a name.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { RecentMap } from '../../../shared/base/recent-map.ts'
import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import type { KeyAndValue, WritableRecord } from '../../../shared/protocol/kafka/records.ts'
import { headerIn, isJobKey, JOB_KEY_PREFIX } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { IdHash } from '../rules/due-table.ts'
import type { Placing } from '../rules/table/status-table.ts'
import { LISTS } from '../rules/table/status-table.ts'
import { placingInText, placingText } from '../rules/table/turn.ts'
import { idHash } from './id-hash.ts'

/** Capitals and digits are rows of the table. The others are found by the offsets that these have. */
const KINDS = {
  status: 'S',
  note: 'N',
  /** The last request of a client, with its response. */
  client: 'C',
  events: 'E',
  batch: 'B',
  counters: 'T',
  /** The barriers of a queue, and what it needs to take over from its share group. */
  intake: 'I',
  /** How far a subscription has read its topic. */
  cursor: 'Q',
  /** The events of a parked key in one partition. */
  parked: 'G',
  /** The large result of a job that is not kept. It expires with its event. */
  eventResult: 'R',
  /** Of flows: from a parent to a child; what a child has to tell its parent; what is to be done with all links of a parent. */
  link: 'L',
  report: 'O',
  order: 'W',
  /** A large text of a link or of a report. */
  part: 'P',
  /** Links that are stored ahead of their parent. */
  unborn: 'U',
  /** The last message about flows from another queue. */
  session: 'F',
  minutes: 'M',
  /** The lock of a job that was removed while it ran. */
  droppedLock: 'D',
  /** Of a job's key, by its hash: until when it is held, how much of its rate is used, and its own settings. */
  keyHold: 'H',
  keyRate: 'A',
  keySettings: 'K',
  /** It says that the statuses of release 0.6 have been given the hashes of their keys. */
  keysKnown: 'Y',
  /** Leads to a status whose id is not known. */
  alias: 'X',
  /** How far the log is migrated. */
  version: 'V',
  /** Signals that no job has taken yet, and what leads from a key to a job that waits for one. */
  mailbox: 'Z',
  waiter: 'J',
  /** An event that a completed job has published, and the batches of such events that are on their way to one topic. */
  outboxEvent: '1',
  outboxBatches: '2',
  data: 'd',
  step: 't',
  logLine: 'l',
  result: 'r',
  snapshotPart: 'p',
  snapshot: 's',
} as const
export type Kind = keyof typeof KINDS

const PREFIX = JOB_KEY_PREFIX.toString()

export function keyOf(kind: Kind, name: string | number = ''): Buffer {
  return Buffer.from(`${PREFIX}${KINDS[kind]}${name}`)
}

export function keyBytesOf(kind: Kind, name: string): number {
  return JOB_KEY_PREFIX.length + KINDS[kind].length + Buffer.byteLength(name)
}

/** The row of a job is looked for several times within moments. */
const HASHES = new RecentMap<string, IdHash>(1_024)
/** By the ids alone: a text that is made for the lookup would have to be hashed again. */
const STATUS_HASHES = new RecentMap<string | number, IdHash>(1_024)

/** The key of a record without its prefix. */
export type RowName = `${(typeof KINDS)[Kind]}${string}`

export function rowNameOf(kind: Kind, name: string | number): RowName {
  return `${KINDS[kind]}${name}`
}

export function parseRowName(key: Buffer): RowName {
  return key.toString('utf8', PREFIX.length) as RowName
}

export function hashOfRow(name: RowName): IdHash {
  return HASHES.get(name) ?? HASHES.set(name, idHash(PREFIX + name))
}

export function hashOf(kind: Kind, name: string | number = ''): IdHash {
  if (kind !== 'status') return hashOfRow(rowNameOf(kind, name))
  return STATUS_HASHES.get(name) ?? STATUS_HASHES.set(name, idHash(PREFIX + rowNameOf(kind, name)))
}

export function isOfKind(key: Buffer, kind: Kind): boolean {
  return key[PREFIX.length] === KINDS[kind].charCodeAt(0)
}

/** For a record that need not be one of jobs. */
export function hasKind({ key }: KeyAndValue, kind: Kind): boolean {
  return key !== null && isJobKey(key) && isOfKind(key, kind)
}

/** With these the leader of a queue log acts on other queues and topics, and asks for no permission. */
const REACHING_OUT = (['link', 'report', 'order', 'part', 'outboxEvent', 'outboxBatches'] as const).map(
  kind => keyOf(kind),
)

/** It looks at the bytes, so no malformed record hides one. What cannot be decompressed, no leader reads either. */
export async function mayReachOut(batches: readonly Buffer[]): Promise<boolean> {
  for (const batch of batches) {
    const opened = await decompressed(batch).catch(() => batch)
    if (REACHING_OUT.some(prefix => opened.includes(prefix))) return true
  }
  return false
}

export function isRowKey(key: Buffer): boolean {
  return key[PREFIX.length]! < 'a'.charCodeAt(0)
}

/** A record of jobs as its leader appends it. With `row` the table follows without parsing or hashing; null: it is no row. */
export type OwnRecord = WritableRecord & {
  readonly row: { readonly id: IdHash; readonly placing: Placing | null } | null
}

/** The header tells the row, so a leader that loads it need not parse its value. No client can write that header. */
export function rowRecord(name: RowName, json: string, placing: Placing, id = hashOfRow(name)): OwnRecord {
  const headers = [{ name: SCHEDULE_HEADERS.state, value: placingText(placing) }]
  return { key: PREFIX + name, value: json, headers, row: { id, placing } }
}

export function rowTombstone(name: RowName, id = hashOfRow(name)): OwnRecord {
  return { key: PREFIX + name, value: null, headers: NO_HEADERS, row: { id, placing: null } }
}

/** For a record that a status names by its offset. `value` null deletes it. */
export function partRecord(
  kind: Kind,
  name: string,
  value: WritableRecord['value'],
  headers: WritableRecord['headers'] = NO_HEADERS,
): OwnRecord {
  return { key: PREFIX + rowNameOf(kind, name), value, headers, row: null }
}

const NO_HEADERS = [] as const

/** Null: it is a tombstone. */
export function placingIn(record: KeyAndValue): Placing | null {
  const placing = placingInText(headerIn(record, SCHEDULE_HEADERS.state)?.toString() ?? '')
  return LISTS.includes(placing.list) ? placing : null
}

export function tombstone(key: Buffer): KeyAndValue {
  return { key, value: null }
}
