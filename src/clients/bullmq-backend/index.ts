import type { BackendFactory, IQueueBackend } from 'bullmq'
import { checked } from '../queue-library/checks.ts'
import { Nodes } from '../queue-library/nodes.ts'
import { type BackendParts, backendOf } from './backend.ts'
import { Link } from './link.ts'
import { queueNameOf } from './names.ts'
import type { BackendOptions } from './types.ts'

export { moveFromRedis } from './move-from-redis.ts'
export { queueNameOf } from './names.ts'
export type * from './types.ts'

/**
 * Returns a factory of backends, with which BullMQ's classes keep their jobs in DMQ. Their option `connection` is then not used.
 *
 * ```ts
 * setDefaultBackendFactory(dmqBackend({ urls: 'http://localhost:9091' }))
 * ```
 */
export function dmqBackend(options: BackendOptions): BackendFactory {
  const { newQueues = {}, ...connection } = checked('dmqBackend', options)
  checked('newQueues', newQueues)
  // Wrong options are refused here, and not at the first queue. No socket is opened yet.
  let shared = { nodes: new Nodes(connection), users: 0 }

  function make(name: string, own: BackendParts['options'], readsEvents: boolean): IQueueBackend {
    const mine = shared
    mine.users += 1
    return backendOf({
      name,
      options: own,
      readsEvents,
      link: new Link(mine.nodes, queueNameOf(name, own.prefix), newQueues),
      backendFor: (other, prefix) => make(other, { ...own, prefix }, false),
      closed() {
        if (--mine.users > 0) return
        mine.nodes.close()
        shared = { nodes: new Nodes(connection), users: 0 }
      },
    })
  }
  return (name, own, { blocking = false } = {}) => make(name, own ?? {}, blocking)
}
