import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { SegmentedLog } from '../../../../src/metadata-node/raft-log/segmented-log.ts'
import { SqlLog } from '../../../../src/metadata-node/raft-log/sql/sql-log.ts'
import { SqliteTable } from '../../../../src/metadata-node/raft-log/sql/sqlite-table.ts'
import { nodeDisk } from '../../../../src/shared/io/node-disk.ts'
import { codec, testContract } from './contract.ts'
import { OWNER, SEGMENT_BYTES } from './model.ts'

const folder = mkdtempSync(join(tmpdir(), 'dmq-log-'))
after(() => rmSync(folder, { recursive: true }))
let stores = 0

describe('a log in segments', () =>
  testContract(() => {
    const own = join(folder, String(++stores))
    return {
      open: () =>
        SegmentedLog.open({ disk: nodeDisk, folder: own, owner: OWNER, segmentBytes: SEGMENT_BYTES }),
    }
  }))

describe('a log in an SQLite table', () =>
  testContract(() => {
    const path = join(folder, `${++stores}.db`)
    return { open: async () => SqlLog.open({ table: new SqliteTable(path, 'uuid'), codec, time: () => 7 }) }
  }))

test('an SQLite file has one user at a time', async () => {
  const path = join(folder, 'one.db')
  const first = new SqliteTable(path, 'uuid')
  assert.throws(() => new SqliteTable(path, 'uuid'), /cannot be opened as the log of this node/)
  await first.close()
  await new SqliteTable(path, 'uuid').close()
})
