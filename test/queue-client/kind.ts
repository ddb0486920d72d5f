// The kind of queue on which this run tests the libraries. `plain-jobs.cluster.test.ts`, `tracked-on-a-topic.cluster.test.ts` and
// `../bullmq/on-a-topic.cluster.test.ts` run the same files on the other kinds. By hand: DMQ_TEST_KIND=plain npm test -- FILE

import assert from 'node:assert/strict'
import { test } from 'node:test'

/** What creates a queue of each kind. `plain`: jobs on a topic. `tracked`: jobs on a topic that have a status. */
export const KIND_SETTINGS = {
  direct: {},
  plain: { direct: false },
  tracked: { direct: false, track: true },
} as const

export type Kind = keyof typeof KIND_SETTINGS

export const KIND = (process.env.DMQ_TEST_KIND ?? 'direct') as Kind
assert.ok(
  Object.hasOwn(KIND_SETTINGS, KIND),
  `DMQ_TEST_KIND is "${KIND}"; expected one of ${Object.keys(KIND_SETTINGS).join(', ')}`,
)

/** The `newQueues` of BullMQ's backend. It tracks all jobs, so it has no plain ones. */
export const NEW_QUEUES = KIND === 'direct' ? {} : { direct: false }

/**
 * The condition under which a test is declared that does not hold for all kinds: CI fails on a skipped one.
 * `_why` tells the reader how the kinds differ for a user.
 */
export function holdsOn(kinds: readonly Kind[], _why: string): boolean {
  return kinds.includes(KIND)
}

/** Declares a test that has nothing to do with the kind, so that the runs on other kinds spend no time on it. */
export const testOnce = KIND === 'direct' ? test : () => {}

/** Returns the value for the kind of this run. */
export function byKind<T>(values: Readonly<Record<Kind, T>>): T {
  return values[KIND]
}
