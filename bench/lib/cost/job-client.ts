// The library of a checkout, in a process of its own. Arguments: the checkout, and the URL of its storage node.
// A handler ends only when the next job is stored, so nothing races.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as library from '../../../packages/dmq-queue/src/index.ts'
import { PAYLOAD } from '../queues/jobs.ts'

const [checkout, urls] = process.argv.slice(2) as [string, string]
const orders = Reflect.get(globalThis, 'costOrders')
let begun = Promise.withResolvers<void>()
let ended = Promise.withResolvers<void>()

async function start(): Promise<library.Queue<unknown>> {
  const { connect }: typeof library = await import(pathToFileURL(join(checkout, 'dist/queue/index.js')).href)
  const queue = connect({ urls, timeoutMs: 900_000 }).queue('cost')
  await queue.send({ text: PAYLOAD })
  const handler = (): Promise<void> => {
    ended = Promise.withResolvers()
    begun.resolve()
    return ended.promise
  }
  queue.work(handler, { lockMs: 3_600_000, onError() {} })
  await begun.promise
  return queue
}

const starting = start()
orders.jobs = async (count: number): Promise<void> => {
  const queue = await starting
  for (let i = 0; i < count; i++) {
    await queue.send({ text: PAYLOAD })
    begun = Promise.withResolvers()
    ended.resolve()
    await begun.promise
  }
}
