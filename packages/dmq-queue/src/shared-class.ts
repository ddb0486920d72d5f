/**
 * Makes `instanceof` true for the instances of this class in every copy of the library. A process may have four: `dmq-queue` and
 * `dmq/queue`, each by `import` and by `require`. Subclasses keep the usual test.
 */
export function shareAcrossCopies(type: abstract new (...args: never[]) => Error, name: string): void {
  const mark = Symbol.for(`dmq.queue.${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && mark in value
    },
  })
}
