// On the path of each job, most steps have their result at once. A promise for each would cost more than the steps do.

/** A result, or the promise of it if something has to be waited for. */
export type Soon<T> = T | Promise<T>

export function after<T, Next>(value: Soon<T>, next: (value: T) => Soon<Next>): Soon<Next> {
  return value instanceof Promise ? value.then(next) : next(value)
}

export function allOf<T>(values: Soon<T>[]): Soon<T[]> {
  return values.some(value => value instanceof Promise) ? Promise.all(values) : (values as T[])
}
