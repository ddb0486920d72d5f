import { ClusterConnection } from './connection.ts'
import type { Connection, ConnectOptions } from './types.ts'

export { QueueError } from './errors.ts'
export { Reject, Retry, WaitFor } from './handler-errors.ts'
export type * from './types.ts'

/**
 * Returns a connection to a cluster. Sockets are opened when they are needed, and idle ones keep no process alive.
 *
 * ```ts
 * const emails = connect({ urls: 'http://127.0.0.1:9091' }).queue<Email>('emails')
 * await emails.send({ to: 'ada@example.com' })
 * emails.work(({ value, signal }) => deliver(value, { signal }), { concurrency: 20 })
 * ```
 */
export function connect(options: ConnectOptions): Connection {
  return new ClusterConnection(options)
}
