import { inParallel } from '../../../src/shared/base/in-parallel.ts'
import type { Figures } from '../rows.ts'
import type { DmqQueue } from './dmq.ts'
import type { BenchQueue } from './jobs.ts'

const AT_ONCE = 500

/** Gives a queue so many paused keys, each with a job that waits. */
export async function fillHeldKeys({ queue }: DmqQueue, count: number): Promise<void> {
  const keys = Array.from({ length: count }, (_, i) => `held ${i}`)
  await inParallel(keys, AT_ONCE, async key => void (await queue.setKey(key, { isPaused: true })))
  for (let from = 0; from < count; from += AT_ONCE)
    await queue.sendMany(keys.slice(from, from + AT_ONCE).map(key => ({ key, value: { text: '' } })))
}

/** Measures how long the job of a small tenant waits that is sent when the workers begin an import. */
export async function waitBesideImport(
  queue: BenchQueue,
  jobs: number,
  concurrency: number,
): Promise<Figures> {
  await inParallel(
    Array(jobs).fill({ text: '', tenant: 'import' }),
    AT_ONCE,
    async value => void (await queue.send(value)),
  )
  const [small, all] = [Promise.withResolvers<number>(), Promise.withResolvers<void>()]
  let done = 0
  const stop = await queue.work(concurrency, ({ tenant }) => {
    if (tenant === 'small') small.resolve(performance.now())
    if (++done > jobs) all.resolve()
  })
  const sentAt = performance.now()
  await queue.send({ text: '', tenant: 'small' })
  const waitMs = (await small.promise) - sentAt
  await all.promise
  await stop()
  return { 'wait ms': waitMs }
}
