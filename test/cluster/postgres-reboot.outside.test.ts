import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PostgresTable } from '../../src/metadata-node/raft-log/sql/postgres-table.ts'
import { needsRoot } from '../harness/platform.ts'
import { TcpProxy } from '../harness/tcp-proxy.ts'

const POSTGRES = process.env.DMQ_TEST_POSTGRES
const needs =
  POSTGRES === undefined ? { skip: 'DMQ_TEST_POSTGRES names no database' } : needsRoot('TCP_REPAIR')

test(
  'a node opens its log in PostgreSQL after a loss of power, which closed no connection',
  needs,
  async t => {
    const url = new URL(POSTGRES!)
    const machine = await TcpProxy.to(Number(url.port))
    t.after(() => machine.close())
    url.port = `${machine.port}`
    const uuid = `reboot-${process.pid}`
    const before = await PostgresTable.open(url.href, uuid)
    const state = Buffer.from('voted')
    await before.write({ beginAt: null, deleteFrom: null, rows: [], state, time: 0 })
    await machine.reboot()

    const after = await PostgresTable.open(url.href, uuid)
    t.after(() => after.close())
    assert.deepEqual((await after.load()).state, state)
  },
)
