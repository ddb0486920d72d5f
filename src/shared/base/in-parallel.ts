/** Does the work for each item, so many at a time. After an error it begins no more, and rejects when the others have ended. */
export async function inParallel<T>(
  items: readonly T[],
  atOnce: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  let next = 0
  const errors: unknown[] = []
  const workers = Array.from({ length: Math.min(atOnce, items.length) }, async () => {
    while (next < items.length && errors.length === 0)
      await work(items[next++]!).catch(error => errors.push(error))
  })
  await Promise.all(workers)
  if (errors.length > 0) throw errors[0]
}
