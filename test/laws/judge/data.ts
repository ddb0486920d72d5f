// A handler gets the value, key and headers that were written. Different data never arrive as the same.

import { isDeepStrictEqual } from 'node:util'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const DATA: Law = { name: 'Data arrives as it was sent', clauses: { dataArrives, keysStayApart } }

function* dataArrives({ events, standstills }: Facts): Iterable<true | Breach> {
  const isEnd = standstills.some(one => one.isEnd)
  const received = Map.groupBy(
    events.filter(one => one.type === 'received'),
    ({ queue, runId }) => `${queue} ${runId}`,
  )
  for (const written of events.filter(one => one.type === 'written'))
    for (const queue of ['feed-a', 'feed-b']) {
      const runs = received.get(`${queue} ${written.position}`) ?? []
      if (runs.length > 0 || isEnd)
        yield (runs.length > 0 && runs.every(({ data }) => isDeepStrictEqual(data, written.data))) ||
          breach(`${queue} has not got ${written.position} as it was written`, [], written, ...runs)
    }
}

function* keysStayApart({ events }: Facts): Iterable<true | Breach> {
  const received = events.filter(one => one.type === 'received')
  for (const [first, ...others] of Map.groupBy(received, ({ key }) => key).values()) {
    const other = others.find(({ data }) => data.key !== first!.data.key)
    yield other === undefined || breach('two keys have arrived as one', [], first, other)
  }
}
