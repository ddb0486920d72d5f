import { DmqError } from 'dmq-wire/base/errors'
import type { ReadingLine, ReadLine } from 'dmq-wire/rest/record-schemas'
import { nextTurn } from '../../shared/io/in-steps.ts'
import { MAX_TIMESTAMP } from '../../shared/protocol/kafka/apis/list-offsets.ts'
import { NewestFirst, type NewestFirstParts } from './newest-first.ts'
import { sizeOf } from './partition-cursor.ts'
import { recordLine } from './record-lines.ts'
import type { Budget, Search } from './record-search.ts'
import type { Range } from './records-from.ts'
import { rangesFrom, recordsAt } from './records-from.ts'
import { TopicReader } from './topic-reader.ts'

const SIGN_MS = 500
const BYTES_AT_ONCE = 64 * 1024

/** Finds the records before a place, the newest first, within a budget. The lines are those of a search that goes forward. */
export async function* backwardLines(search: Search, budget: Budget): AsyncGenerator<readonly ReadLine[]> {
  const { client, topic, isWanted, contentMax } = search
  const { clock } = client.broker
  const began = clock.monotonic()
  try {
    const readerOf = (ranges: readonly Range[]) => new TopicReader(client, topic, ranges, search.decode)
    const [ranges, latest] = await Promise.all([rangesBefore(search), latestOf(search)])
    const reader = new NewestFirst(ranges, budget.records, { readerOf, isWanted, latest })
    let found = 0
    let saidAt = began
    for (;;) {
      const lines: ReadLine[] = []
      let bytes = 0
      while (found < budget.records && bytes < BYTES_AT_ONCE) {
        const record = reader.take()
        if (record === null) break
        lines.push(recordLine(record, contentMax))
        found += 1
        bytes += sizeOf(record)
      }
      if (lines.length > 0) yield lines
      if (reader.isOver) return yield [stateOf('end', reader)]
      if (found >= budget.records) return yield [stateOf('limit', reader)]
      await nextTurn(clock)
      if (bytes >= BYTES_AT_ONCE) continue
      // However little there is to spend, a search that goes on gets further.
      if (reader.read > 0 && reader.bytes >= budget.bytes) return yield [stateOf('bytes', reader)]
      if (reader.read > 0 && clock.monotonic() - began >= budget.ms) return yield [stateOf('time', reader)]
      for await (const _ of reader.stepBack()) {
        await nextTurn(clock)
        if (clock.monotonic() - saidAt < SIGN_MS) continue
        saidAt = clock.monotonic()
        yield [stateOf('reading', reader)]
      }
    }
  } catch (error) {
    if (!(error instanceof DmqError)) throw error
    yield [{ error: { code: error.code, message: error.message } }]
  }
}

async function rangesBefore({ client, topic, partitions, from }: Search): Promise<Range[]> {
  const [whole, places] = await Promise.all([
    rangesFrom(client, topic, partitions, { kind: 'earliest' }),
    from.kind === 'latest' ? null : rangesFrom(client, topic, partitions, from),
  ])
  return whole.map((range, i) => ({ ...range, end: places?.[i]?.start ?? range.end }))
}

/** A timestamp in the future says nothing of the arrival of later records. */
async function latestOf({
  client,
  topic,
  partitions,
}: Search): Promise<NonNullable<NewestFirstParts['latest']>> {
  const all = await recordsAt(client, topic, partitions, MAX_TIMESTAMP)
  const now = client.broker.expiryClock.epoch()
  return new Map(all.entries().filter(([, { timestamp }]) => timestamp <= now))
}

function stateOf(state: ReadingLine['state'], { passed: read, next, backTo }: NewestFirst): ReadingLine {
  const places = Array.from(next, ([partition, offset]) => `${partition}:${offset}`).join(',')
  return { state, read, next: places, ...(backTo === null ? {} : { backTo }) }
}
