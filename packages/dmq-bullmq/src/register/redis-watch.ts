// A copy of BullMQ that a bundler or another loader has loaded cannot be served: its default backend is a variable that nothing else sees.
// But every copy shares Node's `EventEmitter`, from which its class `RedisConnection` inherits, and minifiers keep the names of properties.
// So a setter there hears of each connection that BullMQ makes to Redis, and of none that a cache makes.
//
// Such a queue is not moved to DMQ: it looks the same as one that the program keeps on Redis with `createRedisBackend`.

import { EventEmitter } from 'node:events'
import { LOAD_FIRST, refuseRedis, UPGRADE, warn } from './warn.ts'

/** The constructor assigns it, in versions 5 and 6. */
const ASSIGNED = 'handleClientClose'
/** On the prototype of a copy whose connections are no news: it is served and so they are wanted, or the program has been told. */
const KNOWN = Symbol.for('dmq.bullmq.known')
/** On a connection that was made under the watch. */
const SEEN = Symbol.for('dmq.bullmq.seen')
/** On the prototype of a copy whose earlier connections are dealt with. */
const CHECKS_EARLIER = Symbol.for('dmq.bullmq.checksEarlier')

/** BullMQ's class `RedisConnection`. */
export type Connection = {
  readonly checkBlockingOptions?: unknown
  /** Early releases of version 5 lack it. */
  readonly packageVersion?: string
  [KNOWN]?: true
  [SEEN]?: true
  [CHECKS_EARLIER]?: true
}

export function watchConnections(): void {
  Object.defineProperty(EventEmitter.prototype, ASSIGNED, { configurable: true, set: onAssigned })
}

function onAssigned(this: Connection, value: unknown): void {
  // Another program may use that name too, and must find what an assignment makes.
  Object.defineProperty(this, ASSIGNED, { value, configurable: true, enumerable: true, writable: true })
  if (typeof this.checkBlockingOptions !== 'function') return
  this[SEEN] = true
  if (this[KNOWN]) return
  const copy = `BullMQ ${this.packageVersion ?? 5}${placeOfCaller()}`
  const isOld = Number.parseInt(this.packageVersion ?? '5', 10) < 6
  const message = isOld
    ? `${copy} takes no backend, so its queues stay on Redis. ${UPGRADE}`
    : `${copy} was loaded by a bundler or another loader, so ITS QUEUES ARE ON REDIS, where no worker of DMQ gets their jobs. Keep bullmq out of the bundle (Next.js: serverExternalPackages: ['bullmq'] in next.config.mjs; esbuild: --external:bullmq), or import 'dmq-bullmq/register' first in the file that makes the queues`
  if (!isOld) refuseRedis(message)
  Object.getPrototypeOf(this)[KNOWN] = true
  warn(message)
}

/** Returns words that name the file which has made the assignment, if the stack tells it. */
function placeOfCaller(): string {
  const trace: { stack?: unknown } = {}
  Error.captureStackTrace(trace, onAssigned)
  const file = /^\s+at (?:[^(\n]*\()?(.+):\d+:\d+\)?$/m.exec(`${trace.stack}`)?.[1]
  return file === undefined ? '' : ` in ${file}`
}

export function markAsKnown(prototype: Connection): void {
  prototype[KNOWN] = true
}

/** A connection from before the watch shows when it is next used. */
export function watchEarlierConnections(prototype: Connection): void {
  const client = Object.getOwnPropertyDescriptor(prototype, 'client')
  // Without the watch, which an older copy of this package does not start, every connection would pass for an earlier one.
  const isWatched = Object.hasOwn(EventEmitter.prototype, ASSIGNED)
  if (prototype[CHECKS_EARLIER] || client?.get === undefined || !isWatched) return
  prototype[CHECKS_EARLIER] = true
  Object.defineProperty(prototype, 'client', {
    ...client,
    get(this: Connection): unknown {
      if (!this[SEEN]) {
        const message = `BullMQ was loaded first, so the queues and workers that were made before are on Redis. ${LOAD_FIRST}`
        refuseRedis(message)
        Object.defineProperty(prototype, 'client', client)
        warn(message)
      }
      return client.get!.call(this)
    },
  })
}
