import { batchBytes, headerOf, isControl, isTransactional, lastOffsetOf } from './record-batch.ts'

/** An aborted transaction, as the answer to a fetch names it. */
export type AbortedFrom = { readonly producerId: number; readonly firstOffset: number }

/** Returns the whole batches: the last one may have been cut off. */
export function* wholeBatches(bytes: Buffer): Generator<Buffer> {
  for (
    let at = 0;
    at + 12 <= bytes.length && batchBytes(bytes, at) > 12 && at + batchBytes(bytes, at) <= bytes.length;
  ) {
    const batch = bytes.subarray(at, at + batchBytes(bytes, at))
    yield batch
    at += batch.length
  }
}

/** Leaves out markers, and the records of aborted transactions: from the first offset of each to the next marker of its producer. */
export function seenBatches(all: readonly Buffer[], aborted: readonly AbortedFrom[]): Buffer[] {
  const coming = aborted.toSorted((a, b) => a.firstOffset - b.firstOffset)
  const producers = new Set<number>()
  return all.filter(batch => {
    const { producerId } = headerOf(batch)
    while (coming[0] !== undefined && coming[0].firstOffset <= lastOffsetOf(batch))
      producers.add(coming.shift()!.producerId)
    if (isControl(batch)) producers.delete(producerId)
    return !isControl(batch) && !(isTransactional(batch) && producers.has(producerId))
  })
}
