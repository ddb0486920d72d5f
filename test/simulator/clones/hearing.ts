/** Returns an observer that hears only what it names. The usual rules are not checked in a clone: its disks are not those that they know. */
export function hearing<T extends object>(some: Partial<T>): T {
  return new Proxy(some, { get: (known, name) => Reflect.get(known, name) ?? (() => []) }) as T
}
