import { WaitFor } from '../../../packages/dmq-queue/src/index.ts'
import { inParallel } from '../../../src/shared/base/in-parallel.ts'
import type { Figures } from '../rows.ts'
import type { DmqQueue } from './dmq.ts'
import type { BenchQueue } from './jobs.ts'

const PART = 1_000
const SENDERS = 16

/** Measures from the send of a parent, which adds its children in parts, to its result. It reads all of theirs. */
export async function parentTimeOf(
  { queue }: DmqQueue,
  children: number,
  concurrency: number,
): Promise<Figures> {
  const worker = queue.work(
    async job => {
      if (job.value.text === 'child') return 1
      if (job.waits > 0) return (await Array.fromAsync(job.children())).length
      for (let left = children; left > 0; left -= PART)
        await job.addChildren(
          Array.from({ length: Math.min(PART, left) }, () => ({ value: { text: 'child' } })),
        )
      throw new WaitFor([])
    },
    { concurrency },
  )
  const began = performance.now()
  const found = await queue.result(await queue.send({ text: 'parent' }))
  const ms = performance.now() - began
  await worker.stop()
  if (found !== children) throw new Error(`the parent has got ${found} of ${children} results`)
  return { s: ms / 1_000, 'µs a child': (1_000 * ms) / children }
}

export async function flowRateOf(
  queue: BenchQueue,
  flows: number,
  children: number,
  concurrency: number,
): Promise<Figures> {
  const all = Promise.withResolvers<void>()
  let done = 0
  const stop = await queue.work(concurrency, () => ++done === flows * (children + 1) && all.resolve())
  const began = performance.now()
  await inParallel(
    Array(flows).fill(children),
    SENDERS,
    async count => void (await queue.sendFlow!({ text: '' }, count)),
  )
  await all.promise
  await stop()
  return { 'flows/s': (1_000 * flows) / (performance.now() - began) }
}
