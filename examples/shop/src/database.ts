import { Pool, type PoolClient } from 'pg'
import { config } from './config.ts'

export const database = new Pool({ connectionString: config.databaseUrl })

// Without these listeners, a connection that the server closes would end the process.
database.on('connect', client => client.on('error', error => console.error(`database: ${error.message}`)))
database.on('error', () => {})

export async function inTransaction<Result>(work: (client: PoolClient) => Promise<Result>): Promise<Result> {
  const client = await database.connect()
  try {
    await client.query('begin')
    const result = await work(client)
    await client.query('commit')
    client.release()
    return result
  } catch (error) {
    // Closing the connection rolls back, also where it is too broken for a `rollback`.
    client.release(true)
    throw error
  }
}
