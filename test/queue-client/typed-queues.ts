// The type checker is the test: each line that is marked must be refused, and no other.

import { type Connection, type NewChild, type Queue, WaitFor } from '../../packages/dmq-queue/src/index.ts'

export async function uses(dmq: Connection, untyped: Queue<string>, declared: NewChild[]): Promise<unknown> {
  const pages = dmq.queue<{ kind: 'scan' | 'photo'; sizes: number[] }, number>('pages')
  const names = dmq.queue<string>('names')
  const page = { queue: pages, value: { kind: 'scan' as const, sizes: [1] } }

  pages.work(async job => (await job.step('date', () => new Date())).length)
  // @ts-expect-error: the result is no number
  pages.work(() => 'text')
  // @ts-expect-error: the same in a batch
  pages.workBatch(([job]) => job!.succeed('text'))
  // @ts-expect-error: its result is a number
  const wrong: string = await pages.result('id')

  await names.send('a', {
    children: [
      { value: 'b' },
      { queue: pages, value: { kind: 'photo', sizes: [] } },
      { queue: 'any', value: 1 },
    ],
  })
  await names.send('a', { children: [{ ...page, children: [{ queue: names, value: 'c' }] }] })
  await untyped.send('a', { children: declared })
  // @ts-expect-error: not a value of its queue
  await names.send('a', { children: [page, { queue: names, value: 1 }] })
  // @ts-expect-error: not a value of its parent's queue
  await names.send('a', { children: [{ value: 1 }] })
  // @ts-expect-error: the same one level down
  await names.send('a', { children: [{ ...page, children: [{ queue: names, value: 1 }] }] })
  names.work(async job => {
    await job.addChildren([page])
    // @ts-expect-error: not a value of its queue
    await job.addChildren([{ queue: pages, value: 'text' }])
    // @ts-expect-error: the same
    throw new WaitFor([{ queue: pages, value: 'text' }])
  })
  return wrong
}
