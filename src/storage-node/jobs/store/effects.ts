// Effects are in-memory events that a transaction emits while it changes jobs, such as "an attempt has
// ended". They are not stored. Other modules of the leader handle them, mostly after the transaction's batch
// has been appended to the queue log. A rollback discards them together with the changes that caused them.

import type { Status } from '../rules/status.ts'
import type { Trim } from './history.ts'
import type { ExpectedChild } from './keys/expected-children.ts'

/** Describes how a worker's attempt at a job has ended. */
export type DirectEnd = {
  /**
   * The outcome is `accepted` if the job completed, `released` if the attempt failed, and `rejected` if the
   * worker failed the job for good. It is `expired` if the lock ran out, and `postponed` if the worker gave
   * the job back without a failure. It is `dropped` if the job was removed or cancelled while its worker may
   * still be running it.
   */
  readonly outcome: 'accepted' | 'released' | 'rejected' | 'expired' | 'postponed' | 'dropped'
  /** This is true if the end of this attempt moved the job to the failed jobs. */
  readonly hasDied: boolean
  /** This is the status that the job had before the attempt ended. */
  readonly before: Status
}

/**
 * A message of a flow that the outbox has to deliver. A link goes from a parent to the queue of its child,
 * and a report takes the outcome of a child to the queue of its parent.
 */
export type Outgoing = {
  readonly about: 'links' | 'reports'
  readonly queue: string
  /** The name of the row that stores the message. It is absent if an earlier transaction wrote that row. */
  readonly name?: string
  /** The first half of the row's id hash, which is enough to find the row in the table. */
  readonly high: number
  /** This is true for a link whose child has never been sent to its queue. */
  readonly isNew: boolean
}

/** A job has moved to a row with another id, for example because a newer job has taken its id. */
export type Move = { readonly from: string; readonly to: string }

export type EffectTypes = {
  move: Move
  /** A finished job's `keep` option asks for older finished jobs to be removed now. */
  trim: Trim
  directEnd: DirectEnd
  /** A handler has postponed the job with this id, so its attempt does not count. */
  postponed: string
  outgoing: Outgoing
  /** An `outgoing` message was applied within the same transaction, so the outbox need not send it. */
  delivered: Outgoing
  /**
   * The descendants of a parent are being added or changed. The value is the parent's family number, which
   * lets a request wait until the change has reached the other queues.
   */
  family: number
  expectedChild: ExpectedChild
  /** A job has published an event, which now waits in the outbox. The value is the hash of its topic. */
  published: number
}

type EffectType = keyof EffectTypes

/**
 * Collects the effects of one transaction in order. To get only the effects that were added after some point,
 * note `length` at that point and pass it as `since`.
 */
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

  truncate(length: number): void {
    this.#all.length = length
  }
}
