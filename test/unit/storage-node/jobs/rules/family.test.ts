import assert from 'node:assert/strict'
import { test } from 'node:test'
import { flowFault, levelsOf } from 'dmq-wire/rest/flow-limits'
import {
  familyAfter,
  type IfFailed,
  type Link,
  linkAfter,
  newFamily,
  type Outcome,
  retriedLink,
} from '../../../../../src/storage-node/jobs/rules/family.ts'
import { minutesAfter } from '../../../../../src/storage-node/jobs/rules/minutes.ts'
import {
  afterLinkChange,
  afterReopening,
  staysIgnored,
} from '../../../../../src/storage-node/jobs/rules/parent-steps.ts'
import type { Status } from '../../../../../src/storage-node/jobs/rules/status.ts'
import type { Moment } from '../../../../../src/storage-node/jobs/rules/step.ts'

const linkWith = (ifFailed: IfFailed, bullmqQueue?: string): Link => ({
  queue: 'q',
  id: 'c',
  bullmqQueue,
  parentId: 'p',
  parentQueue: 'above',
  family: 1,
  index: 0,
  token: 't',
  round: 0,
  ifFailed,
  state: 'open',
})
const RULES: IfFailed[] = ['failParent', 'wait', 'ignore', 'runParent', 'drop']

test('only the success of a child completes its link, and only BullMQ drops that of a removed one', () => {
  const statesAfter = (outcome: Outcome, bullmqQueue?: string) =>
    RULES.map(rule => linkAfter(linkWith(rule, bullmqQueue), { outcome })?.state)
  const failed = ['failed', 'open', 'ignored', 'ignored', undefined]
  for (const outcome of ['failed', 'removed', 'lost'] as const) assert.deepEqual(statesAfter(outcome), failed)
  for (const outcome of ['failed', 'lost'] as const) assert.deepEqual(statesAfter(outcome, 'bull:q'), failed)
  assert.deepEqual(statesAfter('removed', 'bull:q'), Array(5).fill(undefined))
  assert.deepEqual(statesAfter('completed'), Array(5).fill('completed'))
})

test('a retry opens each link but a completed one, in a new round, and its parent no longer fails for it', () => {
  const open = linkWith('failParent')
  const failed = linkAfter(open, { outcome: 'removed', reason: 'gone' })!
  const family = familyAfter({ ...newFamily(1, 'e'), open: 1 }, open, failed)
  assert.deepEqual([family.open, family.failed, family.failure?.id, failed.isGone], [0, 1, 'c', true])
  const again = retriedLink(failed)!
  assert.deepEqual([again.state, again.round, again.reason, again.isGone], ['open', 1, undefined, undefined])
  assert.equal(familyAfter(family, failed, again).failure, undefined)
  assert.equal(retriedLink({ ...open, state: 'completed' }), null)
  assert.throws(() => familyAfter(newFamily(1, 'e'), open, failed), /has counted each of its links/)
})

test('a parent that is retried does not run before all its failed links are open again', () => {
  const children = { ...newFamily(1, 'e'), open: 1, ignored: 1, isRetrying: true }
  const parent = { id: 'p', list: 'blocked', priority: 0, run: 'e.1', children } as Status
  const moment = { now: 0, sequence: 2, run: 'e.2', rules: {} } as Moment
  const before = linkWith('ignore')
  const after = linkAfter(before, { outcome: 'completed' })
  const { status } = afterLinkChange(parent, { type: 'linkChange', before, after }, moment)
  assert.deepEqual([status.list, afterReopening(status, moment).status.list], ['blocked', 'ready'])
})

test('a descendant comes after its parent, and the queues of a flow are limited', () => {
  const job = { queue: 'q', id: 'p' }
  assert.equal(
    levelsOf([
      { queue: 'q', id: 'a' },
      { queue: 'q', id: 'b', under: 0 },
      { queue: 'q', id: 'c' },
    ]),
    2,
  )
  assert.match(flowFault(job, [{ queue: 'q', id: 'a', under: 0 }])!, /expected an earlier one/)
  assert.match(
    flowFault(
      job,
      Array.from({ length: 101 }, (_, i) => ({ queue: `q${i}`, id: 'p' })),
    )!,
    /101 queues/,
  )
})

test('a clock that goes back ends no minute', () => {
  const { minutes } = minutesAfter(undefined, 120_000, 5)
  assert.deepEqual(minutesAfter(minutes, 0, 5), {
    minutes: { count: 2, minuteAt: 120_000, countBefore: 0 },
    ended: [],
  })
})

test('a redrive leaves an ignored link only if its parent is of BullMQ and has gone on', () => {
  const link = { ...linkWith('ignore'), state: 'ignored' } as const
  const stays = (list: string, bullmqQueue?: string) =>
    staysIgnored({ list, children: { ...newFamily(1, 'e'), bullmqQueue } } as Status, link, {
      outcome: 'open',
      isRedriven: true,
    })
  assert.deepEqual(
    [stays('ready', 'bull:q'), stays('blocked', 'bull:q'), stays('ready')],
    [true, false, false],
  )
})
