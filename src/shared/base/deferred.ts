/** A promise with its two ends in one object. */
export type Deferred<T> = {
  readonly promise: Promise<T>
  readonly resolve: (value: T) => void
  readonly reject: (error: unknown) => void
}

/** The queue library cannot count on `withResolvers`: Node 20 lacks it, and so do its types. */
const Native: PromiseConstructor & { withResolvers?: <T>() => Deferred<T> } = Promise

export const deferred: <T>() => Deferred<T> =
  typeof Native.withResolvers === 'function' ? () => Native.withResolvers!() : byConstructor

function byConstructor<T>(): Deferred<T> {
  let ends!: Omit<Deferred<T>, 'promise'>
  const promise = new Promise<T>((resolve, reject) => {
    ends = { resolve, reject }
  })
  return { promise, ...ends }
}
