/** A promise with its two ends in one object. */
export type Deferred<T> = {
  readonly promise: Promise<T>
  readonly resolve: (value: T) => void
  readonly reject: (error: unknown) => void
}

/** `Promise.withResolvers`, which the queue library cannot count on: Node 20 lacks it. */
export const deferred: <T>() => Deferred<T> =
  typeof Promise.withResolvers === 'function' ? () => Promise.withResolvers() : byConstructor

function byConstructor<T>(): Deferred<T> {
  let ends!: Omit<Deferred<T>, 'promise'>
  const promise = new Promise<T>((resolve, reject) => {
    ends = { resolve, reject }
  })
  return { promise, ...ends }
}
