// All that the shop needs, for the demo and for tests: a new database, and a cluster of DMQ. Both are deleted at the end.

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type ClusterOptions, startCluster } from 'dmq/testing'
import { Client } from 'pg'

export const MAIN = fileURLToPath(new URL('../src/main.ts', import.meta.url))
const SETUP = fileURLToPath(new URL('../src/setup.ts', import.meta.url))

/** Returns the cluster, and the environment for the shop's processes. */
export async function startScratch(stack: AsyncDisposableStack, options: ClusterOptions = {}) {
  const databaseUrl = await createDatabase(stack)
  const cluster = stack.use(await startCluster(options))
  const env = {
    ...process.env,
    DATABASE_URL: databaseUrl,
    DMQ_URL: cluster.urls.join(),
    KAFKA_BROKERS: cluster.brokers.join(),
  }
  await promisify(execFile)(process.execPath, [SETUP], { env })
  return { cluster, env }
}

async function createDatabase(stack: AsyncDisposableStack): Promise<string> {
  const { DATABASE_URL } = process.env
  if (!DATABASE_URL)
    throw new Error(
      'DATABASE_URL is not set; expected a PostgreSQL user that may create databases, as in postgres://postgres@localhost/postgres',
    )
  const server = new Client(DATABASE_URL)
  await server.connect()
  stack.defer(() => server.end())
  const name = `shop_${randomBytes(6).toString('hex')}`
  await server.query(`create database ${name}`)
  stack.defer(async () => void (await server.query(`drop database ${name} with (force)`)))
  return Object.assign(new URL(DATABASE_URL), { pathname: name }).href
}
