// The sample of the outbox needs PostgreSQL, and the client that examples/shop installs.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import postgres from 'postgres'
import { startCluster } from '../../src/testing/index.ts'
import { runSample, samplesOf } from '../docs/samples.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'

const url = process.env.DMQ_TEST_POSTGRES
const cwd = join(root, 'examples', 'shop')
const skip =
  url === undefined
    ? 'DMQ_TEST_POSTGRES names no database'
    : !existsSync(join(cwd, 'node_modules', 'pg')) && 'examples/shop is not installed'

test('jobs-and-transactions.md: only the committed order gets its job, and a copy of its row none', {
  skip,
}, async t => {
  const schema = `sample_${process.pid}`
  const sql = postgres(url!, { connection: { search_path: schema }, onnotice() {} })
  await sql`create schema ${sql(schema)}`
  const cluster = await startCluster()
  const env = { DATABASE_URL: url, PGOPTIONS: `-c search_path=${schema}` }
  const sample = runSample(t, cluster, samplesOf('jobs-and-transactions')[0], { cwd, env })
  t.after(() =>
    sql`drop schema ${sql(schema)} cascade`.finally(() => Promise.all([sql.end(), cluster.stop()])),
  )
  await sample.prints('receipt for o-2')
  assert.deepEqual([...(await sql`select id from purchases`)], [{ id: 'o-2' }])

  const sent = () => until('the outbox is empty', async () => (await sql`select from outbox`).length === 0)
  const id = randomUUID()
  // The second row is what a relay finds after a crash between its send and its commit.
  for (const order of ['o-3', 'a copy']) {
    await sql`insert into outbox values (${id}, ${sql.json({ order })})`
    await sent()
    await cluster.drained('receipts', { withinMs: 120_000 })
  }
  await sql`insert into outbox (value) values (${sql.json({ order: 'o-4' })})`
  await sample.prints('receipt for o-2', 'receipt for o-3', 'receipt for o-4')
})
