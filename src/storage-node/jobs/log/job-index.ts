import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { OLD_SNAPSHOT_WIDTH, SNAPSHOT_WIDTH, StatusTable } from '../rules/table/status-table.ts'
import { idHash } from './id-hash.ts'
import type { OwnRecord } from './job-keys.ts'
import { isOfKind, isRowKey, keyOf, placingIn } from './job-keys.ts'

const PART_BYTES = 512 * 1024

/** `parts`: the offsets of its records. They have the table as it was when the log ended at `from`. `width`: the numbers of a row, from level 20 on. */
export type Snapshot = { readonly from: number; readonly parts: readonly number[]; readonly width?: number }

/**
 * The table of a queue log's jobs, which follows its log. A job writes several records, and its data lies between them. So
 * a new leader does not read those, but a snapshot of the table, and what was written since.
 */
export class JobIndex {
  table = new StatusTable()
  /** The last one, with the offset of the record that names its parts. */
  snapshot: (Snapshot & { readonly offset: number }) | null = null

  note(offset: number, record: KeyAndValue): void {
    if (isRowKey(record.key!)) this.noteRow(offset, { id: idHash(record.key!), placing: placingIn(record) })
    else this.noteSnapshot(offset, record)
  }

  noteRow(offset: number, row: OwnRecord['row']): void {
    if (row?.placing === null) this.table.delete(row.id)
    else if (row !== null) this.table.set(row.id, offset, row.placing)
  }

  noteSnapshot(offset: number, { key, value }: KeyAndValue): void {
    if (isOfKind(key!, 'snapshot') && value !== null)
      this.snapshot = { ...JSON.parse(value.toString()), offset }
  }

  /** Takes the rows of the last snapshot. Resolves with false, and an empty table, if a part of it is gone. */
  async restore(read: (offset: number) => Promise<ReadRecord | null>): Promise<boolean> {
    for (const offset of this.snapshot!.parts) {
      const value = (await read(offset))?.value
      if (value == null) {
        this.table = new StatusTable()
        return false
      }
      const rows = new Float64Array(value.length / 8)
      for (let i = 0; i < rows.length; i++) rows[i] = value.readDoubleLE(8 * i)
      this.table.load(rows, this.snapshot!.width ?? OLD_SNAPSHOT_WIDTH)
    }
    return true
  }

  /** Yields the records of a snapshot of the table as it is now. `bytesMax`: of each value. */
  snapshotParts(bytesMax: number): Generator<KeyAndValue> {
    return partsOf(
      this.table.snapshot(SNAPSHOT_WIDTH),
      SNAPSHOT_WIDTH * Math.max(1, Math.floor(Math.min(PART_BYTES, bytesMax) / (8 * SNAPSHOT_WIDTH))),
    )
  }
}

function* partsOf(rows: Float64Array, numbersPerPart: number): Generator<KeyAndValue> {
  for (let from = 0; from < rows.length; from += numbersPerPart) {
    const value = Buffer.allocUnsafe(8 * Math.min(numbersPerPart, rows.length - from))
    for (let i = 0; 8 * i < value.length; i++) value.writeDoubleLE(rows[from + i]!, 8 * i)
    yield { key: keyOf('snapshotPart', from / numbersPerPart), value }
  }
}
