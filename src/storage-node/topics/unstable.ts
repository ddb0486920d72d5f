import { DmqError } from 'dmq-wire/base/errors'
import type { ReadLine } from 'dmq-wire/rest/record-schemas'
import { READ_UNCOMMITTED } from '../../shared/protocol/kafka/apis/fetch.ts'
import { LATEST } from '../../shared/protocol/kafka/apis/list-offsets.ts'
import type { Search } from './record-search.ts'
import { offsetsOf } from './records-from.ts'

/** Adds to the last line how much lies behind open transactions. Without that, acknowledged records would seem to be missing. */
export async function* withUnstable(
  all: AsyncIterable<readonly ReadLine[]>,
  search: Search,
): AsyncGenerator<readonly ReadLine[]> {
  for await (const lines of all) {
    const last = lines.at(-1)
    if (last === undefined || !('state' in last) || last.state === 'reading') yield lines
    else {
      const unstable = await unstableIn(search)
      yield unstable === 0 ? lines : lines.with(-1, { ...last, unstable })
    }
  }
}

async function unstableIn({ client, topic, partitions }: Search): Promise<number> {
  try {
    // In this order, a write between the two requests is not taken for an open transaction.
    const highWatermarks = await offsetsOf(client, topic, partitions, LATEST, READ_UNCOMMITTED)
    const stable = await offsetsOf(client, topic, partitions, LATEST)
    return partitions.reduce((sum, one) => sum + Math.max(0, highWatermarks.get(one)! - stable.get(one)!), 0)
  } catch (error) {
    // A leader that is lost now must not fail a search that is done.
    if (error instanceof DmqError) return 0
    throw error
  }
}
