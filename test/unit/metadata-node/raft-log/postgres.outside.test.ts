import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { PostgresTable } from '../../../../src/metadata-node/raft-log/sql/postgres-table.ts'
import { SqlLog } from '../../../../src/metadata-node/raft-log/sql/sql-log.ts'
import { codec, testContract } from './contract.ts'
import { batch, record } from './model.ts'

const POSTGRES = process.env.DMQ_TEST_POSTGRES
const postgres = POSTGRES === undefined ? { skip: 'DMQ_TEST_POSTGRES names no database' } : {}
let stores = 0

describe('a log in a PostgreSQL table', postgres, () =>
  testContract(() => {
    const uuid = `test-${process.pid}-${++stores}`
    return {
      open: async () =>
        SqlLog.open({ table: await PostgresTable.open(POSTGRES!, uuid), codec, time: () => 7 }),
    }
  }),
)

test(
  'the rows of one data directory have one user at a time; another one has its own',
  postgres,
  async () => {
    const uuid = `lock-${process.pid}`
    const first = await PostgresTable.open(POSTGRES!, uuid)
    await assert.rejects(PostgresTable.open(POSTGRES!, uuid), /is in use by another process/)
    const impatient = new URL(POSTGRES!)
    impatient.searchParams.set('statement_timeout', '2000')
    await assert.rejects(PostgresTable.open(impatient.href, uuid), /is in use by another process/)
    await (await PostgresTable.open(POSTGRES!, `${uuid}-other`)).close()
    await first.close()
    await (await PostgresTable.open(POSTGRES!, uuid)).close()
  },
)

test(
  'a lost connection is the end of the log: it is told, and nothing is written without the lock',
  postgres,
  async () => {
    const uuid = `lost-${process.pid}`
    const table = await PostgresTable.open(POSTGRES!, uuid)
    const log = await SqlLog.open({ table, codec, time: () => 7 })
    await log.append(batch(1, [record('a')]))
    const { default: connect } = await import('postgres')
    const other = connect(POSTGRES!, { max: 1 })
    await other`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'dmq raft log' AND pid <> pg_backend_pid()`
    await assert.rejects(log.append(batch(2, [record('b')])))
    await assert.rejects(log.append(batch(2, [record('b')])))
    const again = await SqlLog.open({
      table: await PostgresTable.open(POSTGRES!, uuid),
      codec,
      time: () => 7,
    })
    assert.equal(again.lastIndex, 1)
    await again.close()
    await other.end()
  },
)
