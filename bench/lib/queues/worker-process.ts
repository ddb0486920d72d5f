// A worker in a process of its own. Its arguments are a `WorkerAddress` as JSON, and its concurrency. It is told a number of jobs, and
// says when it has run them and their outcomes are confirmed.

import { peerClient } from '../../../test/harness/queue-peers.ts'
import type { Stop, WorkerAddress } from './jobs.ts'

const address: WorkerAddress = JSON.parse(process.argv[2]!)
const queue =
  'library' in address
    ? (await import(address.library)).connect({ urls: address.urls }).queue(address.name)
    : null

const backend = 'backend' in address ? (await import(address.backend)).dmqBackend(address.options) : undefined
const concurrency = Number(process.argv[3])

function work(handle: () => void): Stop {
  if ('library' in address) {
    const worker = queue.work(handle, { concurrency })
    return () => worker.stop()
  }
  const { Worker } = peerClient('bullmq')
  const worker = new Worker(
    address.name,
    async () => handle(),
    { connection: 'redis' in address ? address.redis : {}, concurrency },
    backend,
  )
  return () => worker.close()
}

process.on('disconnect', () => process.exit())
process.on('message', (count: number) => {
  let left = count
  const stop = work(() => {
    if (--left === 0) setImmediate(() => void stop().then(() => process.send!('done')))
  })
})
process.send!('ready')
