// Redis keeps the queues of its databases apart, and DMQ has only one queue of a name. So a queue serves one `connection.db`.

import { commandLine } from 'dmq-wire/base/command-line'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import type { Nodes } from '../../dmq-queue/src/internal.ts'
import { invalid, type QueueError } from '../../dmq-queue/src/internal.ts'

/** The options of ioredis, a client of it, or one of node-redis. */
type RedisConnection = {
  readonly db?: number | string
  readonly database?: number
  readonly url?: string
  readonly options?: RedisConnection
}

export function databaseOf(connection: unknown): number {
  const { db, database, url, options } = (connection ?? {}) as RedisConnection
  if (options !== undefined) return databaseOf(options)
  const inUrl = URL.canParse(url ?? '') ? new URL(url!) : undefined
  const given =
    /^\/(\d+)$/.exec(inUrl?.pathname ?? '')?.[1] ?? inUrl?.searchParams.get('db') ?? db ?? database
  return Number(given) || 0
}

/** Throws if the queue belongs to programs with another database. */
export async function claimDatabase(nodes: Nodes, queue: string, db: number): Promise<void> {
  const request = requestOf(routes.claimDatabase, { params: { groupId: queue }, body: { db } })
  const owner = await nodes
    .retry(ask => ask(request))
    .then(
      ({ body }) => body.db ?? db,
      // During a rolling upgrade a node may lack the route. No queue has a database by then.
      (error: QueueError) => (error.code === 'NOT_FOUND' ? db : Promise.reject(error)),
    )
  if (owner !== db)
    throw invalid(
      `connection.db is ${db}, and the queue ${queue} belongs to programs with database ${owner}. DMQ has no databases: give these programs a prefix of their own. To hand the queue over: ${commandLine('config set', [`dmq.share.bullmq.db=${db}`], { '--group': queue })}`,
    )
}
