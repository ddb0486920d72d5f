// What a transaction causes beside its records. The rooms of a leader carry that out once the records are appended.

import type { Status } from '../rules/status.ts'
import type { Trim } from './history.ts'
import type { ExpectedChild } from './keys/expected-children.ts'

/** `dropped`: the job was removed, and its worker may still run it. */
export type DirectEnd = {
  readonly outcome: 'accepted' | 'released' | 'rejected' | 'expired' | 'postponed' | 'dropped'
  readonly hasDied: boolean
  readonly before: Status
}

/** A link or a report of which another queue has to hear. `isNew`: its child has never been sent. */
export type Outgoing = {
  readonly about: 'links' | 'reports'
  readonly queue: string
  /** Of its row. Left out: that is from an earlier transaction. */
  readonly name?: string
  /** The first half of the id of its row. */
  readonly high: number
  readonly isNew: boolean
}

/** A job has left one row for another. */
export type Move = { readonly from: string; readonly to: string }

export type EffectTypes = {
  move: Move
  /** Finished jobs that are to go now. */
  trim: Trim
  directEnd: DirectEnd
  /** The id of a job whose handler has ended an attempt that does not count. */
  postponed: string
  outgoing: Outgoing
  /** One of those that has taken effect in the same transaction. */
  delivered: Outgoing
  /** The number of a family whose descendants are added or changed. */
  family: number
  expectedChild: ExpectedChild
  /** The hash of a topic for which the outbox has a new event. */
  published: number
}

type EffectType = keyof EffectTypes

/** The effects of one transaction, in their order. `since`: an earlier `length`. */
export class Effects {
  #all: { readonly type: EffectType; readonly value: unknown }[] = []

  get length(): number {
    return this.#all.length
  }

  add<Type extends EffectType>(type: Type, value: EffectTypes[Type]): void {
    this.#all.push({ type, value })
  }

  of<Type extends EffectType>(type: Type, since = 0): EffectTypes[Type][] {
    const own: unknown[] = []
    for (let i = since; i < this.#all.length; i++)
      if (this.#all[i]!.type === type) own.push(this.#all[i]!.value)
    return own as EffectTypes[Type][]
  }

  /** Takes effects out, for a caller that carries them out itself. */
  take<Type extends EffectType>(type: Type, since: number): EffectTypes[Type][] {
    const own = this.of(type, since)
    if (own.length > 0) this.#all = this.#all.filter((one, i) => i < since || one.type !== type)
    return own
  }

  truncate(length: number): void {
    this.#all.length = length
  }
}
