// Writes the rows that a queue stores for a key: its rate, its hold and its settings. The in-memory table
// entry of each row has everything that scheduling needs, so scheduling never reads the records.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { KeySettings, SetKeyBody } from 'dmq-wire/rest/key-schemas'
import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { KEY_SETTINGS } from 'dmq-wire/rest/texts/key-text'
import { parseRate } from '../../../../shared/metadata/share-config.ts'
import type { KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../../../shared/protocol/kafka/scheduled-record.ts'
import { shownRecord } from '../../../delivery/shown-record.ts'
import { PAUSED } from '../../rules/keys/lane.ts'
import type { Status } from '../../rules/status.ts'
import { packed } from '../../rules/table/limit-rows.ts'
import { turnOf } from '../../rules/table/turn.ts'
import { capacityCheck } from '../capacity.ts'
import { keyHashOf } from '../changes/steps.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'

/** `until` is null if the key is paused. */
export type StoredHold = { readonly key: Content; readonly until: number | null }
export type StoredSettings = KeySettings & { readonly key: Content }

export function keyIn(data: KeyAndValue | null): Content {
  return data === null ? null : contentOf(headerIn(data, SCHEDULE_HEADERS.key))
}

/** The row expires once no earlier job start counts against the rate limit any more. */
export function putRate(transaction: OpenTransaction, keyHash: number, allowedAtUs: number): void {
  const sortKey = Math.ceil(allowedAtUs / 1_000)
  transaction.setRow(
    'keyRate',
    keyHash,
    {},
    { list: 'keyRates', sortKey, turn: turnOf(allowedAtUs), keyHash },
  )
}

/** Holds back the job's key for `ms`, unless the key is paused or already has a longer hold. */
export function holdKeyOf(transaction: Transaction, { keyHash, dataAt }: Status, ms: number): void {
  if (keyHash === undefined) return
  const until = transaction.now + ms
  const known = transaction.row<StoredHold>('keyHold', keyHash)
  if (known !== undefined && (known.until ?? PAUSED) >= until) return
  putHold(transaction, keyHash, { key: shortened(keyIn(transaction.record(dataAt))), until })
}

/** Truncates a key, because the key of a Kafka record may be as large as the record itself. */
export function shortened(key: Content): Content {
  return shownRecord({ timestamp: 0, key: bytesOf(key), value: null }).key
}

function putHold(transaction: Transaction, keyHash: number, hold: StoredHold): void {
  transaction.setRow('keyHold', keyHash, hold, {
    list: 'keyHolds',
    sortKey: hold.until ?? PAUSED,
    keyHash,
  })
}

/**
 * Returns false and changes nothing if the key needs a new row and the queue has no capacity for it. The
 * caller must have validated the rate.
 */
export function setKey(
  transaction: Transaction,
  { key: whole, isPaused, resets = false, ...given }: SetKeyBody,
): boolean {
  const keyHash = keyHashOf(whole)!
  const key = shortened(whole)
  const hold = transaction.row<StoredHold>('keyHold', keyHash)
  const known = transaction.row<StoredSettings>('keySettings', keyHash)
  const hasSettings = Object.keys(given).length > 0
  // Only an unknown key needs capacity, because it must be possible to pause a key whose jobs fill the queue.
  const isNew = transaction.store.keys.required.get(keyHash) === undefined
  if (isNew && (hasSettings || isPaused === true) && capacityCheck(transaction)(1) !== null) return false

  if (isPaused === true) putHold(transaction, keyHash, { key, until: null })
  else if (isPaused === false && hold !== undefined) transaction.deleteRow('keyHold', keyHash)
  const kept = KEY_SETTINGS.filter(
    name => known?.[name] !== undefined && resets !== true && !(resets || []).includes(name),
  )
  if (hasSettings || (resets && kept.length > 0)) {
    const settings: StoredSettings = {
      ...Object.fromEntries(kept.map(name => [name, known![name]])),
      ...given,
      key,
    }
    const { weight = 1, maxRunning, maxJobs, rate } = settings
    const intervalUs = rate === undefined ? undefined : (parseRate(rate)?.intervalUs ?? 0)
    const placing = {
      list: 'keySettings',
      ...packed({ weight, maxRunning, maxJobs, intervalUs }),
      keyHash,
    } as const
    transaction.setRow('keySettings', keyHash, settings, placing)
  } else if (resets && known !== undefined) transaction.deleteRow('keySettings', keyHash)
  return true
}
