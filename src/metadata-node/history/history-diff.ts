import type { PartitionChange } from './entry.ts'
import type { History } from './history.ts'
import { assertKnownAfter, stateView } from './history-page.ts'

const LISTED_MAX = 1_000
const ENTRIES_PER_STEP = 2_000

type Status = { readonly brokerId: number; readonly before: string | null; readonly after: string | null }

/** Returns how the metadata of version `to` differs from that of `from`. What was changed and changed back is left out. Throws VERSION_COMPACTED. */
export function* historyDiff(history: History, from: number, to: number) {
  assertKnownAfter(history, from)
  const entries = history.entries.slice(history.positionAfter(from), history.positionAfter(to))
  const statuses = new Map<number, Status>()
  const changes = new Map<string, PartitionChange>()
  const others: { version: number; text: string }[] = []
  let complete = true
  for (const [i, entry] of entries.entries()) {
    if (i % ENTRIES_PER_STEP === 0 || entry.partitions.length > 100) yield
    for (const { brokerId, before, after } of entry.statuses)
      statuses.set(brokerId, { brokerId, before, ...statuses.get(brokerId), after })
    for (const change of entry.partitions) {
      const key = `${change.before.topicId} ${change.before.id}`
      changes.set(key, { ...change, ...changes.get(key), after: change.after })
    }
    if (entry.statuses.length + entry.partitions.length === 0)
      others.push({ version: entry.version, text: entry.text })
    complete &&= entry.partitions.length === entry.partitionCount
  }
  const differing = [...changes.values()].filter(differs)
  const partitions = differing
    .slice(0, LISTED_MAX)
    .map(({ topic, before, after }) => ({
      topic,
      partition: before.id,
      before: stateView(before),
      after: stateView(after),
    }))
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
  return {
    brokers: [...statuses.values()]
      .filter(({ before, after }) => before !== after)
      .sort((a, b) => a.brokerId - b.brokerId),
    partitions,
    others: others.slice(0, LISTED_MAX),
    complete: complete && differing.length <= LISTED_MAX && others.length <= LISTED_MAX,
  }
}

function differs({ before, after }: PartitionChange): boolean {
  const same = (['leader', 'isr', 'elr'] as const).every(field => before[field] === after[field])
  return !same || before.replicas.join() !== after.replicas.join()
}
