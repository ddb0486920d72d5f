// One process of an application on BullMQ, for `bench/first-start.ts`. It reports when it is loaded, and begins at the next message.

import { once } from 'node:events'
import { peerClient } from '../../../test/harness/queue-peers.ts'

export type Application = {
  readonly backend: string
  readonly urls: string[]
  readonly queues: number
  readonly timeoutMs: number
  readonly newQueues: object
}
/** `refused`: the errors of its adds. `ran`: a worker of this process has run a job of this queue. */
export type Report = 'loaded' | { readonly refused: string[] } | { readonly ran: string }

const { backend, queues, ...options }: Application = JSON.parse(process.argv[2]!)
const { Queue, Worker } = peerClient('bullmq')
const factory = (await import(backend)).dmqBackend(options)
const report = (message: Report): void => void process.send!(message)

process.once('disconnect', () => process.exit())
report('loaded')
await once(process, 'message')

const refused: string[] = []
await Promise.all(
  Array.from({ length: queues }, (_, n) => {
    const name = `queue-${n}`
    // A worker tries again by itself. Only a refused job is a failure that an application sees.
    new Worker(name, async () => report({ ran: name }), { connection: {} }, factory).on('error', () => {})
    const queue = new Queue(name, { connection: {} }, factory).on('error', () => {})
    return queue.add('first', {}).catch((error: Error) => refused.push(error.message))
  }),
)
report({ refused })
