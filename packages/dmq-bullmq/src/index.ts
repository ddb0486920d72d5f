import type { BackendFactory, IQueueBackend } from 'bullmq'
import { requireNode } from 'dmq-wire/base/node-version'
import { checked } from '../../dmq-queue/src/internal.ts'
import { type BackendParts, backendOf } from './backend.ts'
import { Connection } from './connection.ts'
import { databaseOf } from './database.ts'
import { queueNameOf } from './names.ts'
import { Siblings } from './siblings.ts'
import type { BackendOptions } from './types.ts'

export { rateLimitGroup } from './groups.ts'
export { moveFromRedis } from './move-from-redis.ts'
export { queueNameOf } from './names.ts'
export type * from './types.ts'

/**
 * Returns a factory of backends, with which BullMQ's classes keep their jobs in DMQ. Of their option `connection`, only `db` counts then.
 *
 * ```ts
 * setDefaultBackendFactory(dmqBackend({ urls: 'http://localhost:9091' }))
 * ```
 */
export function dmqBackend(options: BackendOptions): BackendFactory {
  requireNode('dmq-bullmq', process.versions)
  const { newQueues = {}, ...connection } = checked('dmqBackend', options)
  checked('newQueues', newQueues)
  const usual = new Connection(connection, newQueues, false)
  const impatient = new Connection(connection, newQueues, true)

  function make(
    name: string,
    options: BackendParts['options'],
    role: BackendParts['role'],
    siblings: Siblings,
  ): IQueueBackend {
    const shared = role === 'queue' && failsAtOnce(options) ? impatient : usual
    return backendOf({
      name,
      options,
      role,
      use: shared.use(queueNameOf(name, options.prefix), databaseOf(options.connection)),
      siblings,
    })
  }
  return (name, given, { blocking, withBlockingConnection } = {}) => {
    const own = given ?? {}
    const siblings: Siblings = new Siblings((other, prefix) =>
      make(other, { ...own, prefix }, 'queue', siblings),
    )
    return make(name, own, withBlockingConnection ? 'worker' : blocking ? 'events' : 'queue', siblings)
  }
}

/** With these a program asks BullMQ not to wait for a Redis that is away. */
function failsAtOnce({ skipWaitingForReady, connection }: BackendParts['options']): boolean {
  return (
    skipWaitingForReady === true ||
    (connection as { enableOfflineQueue?: boolean })?.enableOfflineQueue === false
  )
}
