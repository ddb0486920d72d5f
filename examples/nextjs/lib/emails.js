import { Queue } from 'bullmq'

let queue

/** The queue is made at its first use, because `next build` loads each route and should connect to nothing. */
export function emails() {
  // On DMQ the connection is not used.
  queue ??= new Queue('emails', { connection: { url: process.env.REDIS_URL } })
  return queue
}
