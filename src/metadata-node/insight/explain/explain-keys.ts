// Which keys of a queue fail, which have its backlog, and what holds them up.

import { BLOCKED_MIN } from 'dmq-wire/rest/job-limits'
import type { KEY_ORDERS, KeyList, KeyView } from 'dmq-wire/rest/key-schemas'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { keyStopText } from 'dmq-wire/rest/texts/key-text'
import { durationText } from '../../../shared/base/duration.ts'
import { advice } from './advice.ts'
import { LATE_MS } from './explain-queue.ts'
import { type Finding, type FindingCode, finding } from './finding.ts'
import { andUnread, command, contentText, jobsWait, many, shownName } from './queue-words.ts'

export const KEYS_TOLD = 3
/** Some retries are the everyday life of a queue. */
const RETRYING_MIN = 10

/** The first keys in each order. */
export type KnownKeys = Readonly<Record<(typeof KEY_ORDERS)[number], KeyList>>

export function keyFindings(queue: QueueRow, known: KnownKeys): Finding[] {
  return [keysOfDeadJobs, failingKeys, fullKeys, heldKeys, backlogs, waitingSends].flatMap(
    findingOf => findingOf(queue, known) ?? [],
  )
}

/** For the findings of the whole cluster, which name no key. */
export function holdingDeadJobs(queue: QueueRow): Finding[] {
  const { heldByDead = 0 } = queue.ofStatuses?.keys ?? {}
  if (heldByDead === 0) return []
  return [
    finding(
      'KEYS_HELD_BY_DEAD_JOBS',
      `${shownName(queue)} has ${many(heldByDead, 'key')} that a dead job holds`,
    ),
  ]
}

function keysOfDeadJobs(queue: QueueRow, { dead }: KnownKeys): Finding | null {
  if (dead.total === 0) return null
  const { runId = 'RUN_ID' } = dead.keys[0]?.heldBy ?? {}
  const jobsText = ({ blocked, heldBy, unread }: KeyView): string =>
    `${many(blocked, 'job')}${andUnread(unread)} behind ${heldBy ? `the dead job ${contentText(heldBy.id)}, whose run id is ${contentText(heldBy.runId)}` : 'it'}`
  return finding(
    'KEYS_HELD_BY_DEAD_JOBS',
    `${shownName(queue)} has ${many(dead.total, 'key')} that a dead job holds`,
    {
      because: toldOf('KEYS_HELD_BY_DEAD_JOBS', dead.keys, jobsText),
      remedy: advice`when the cause is fixed, ${command('queue redrive', queue)} runs them in their order. To go on without one: ${command('job remove', queue, [], { '--run': runId })}`,
    },
  )
}

function failingKeys(queue: QueueRow, { failures, largest }: KnownKeys): Finding | null {
  // Keys with many dead jobs may fill the first list.
  const failing = [...failures.keys, ...largest.keys].filter(({ retrying }) => retrying >= RETRYING_MIN)
  if (failing.length === 0) return null
  return finding('KEYS_FAIL', `${jobsWait(queue.phases.retrying, shownName(queue))} for a retry`, {
    because: toldOf('KEYS_FAIL', failing, ({ retrying }) => many(retrying, 'retrying job')).slice(
      0,
      KEYS_TOLD,
    ),
    remedy: advice`${command('queue keys', queue, [], { '--by': 'failures' })} lists the failing keys. To pause one: ${command('queue set-key', queue, [], { '--key': 'KEY', '--pause': true })}`,
  })
}

function fullKeys(queue: QueueRow, { full }: KnownKeys): Finding | null {
  if (full.total === 0) return null
  const unfinishedOf = (one: KeyView): number =>
    one.scheduled + one.available + one.running + one.retrying + one.blocked
  return finding('KEYS_FULL', `${shownName(queue)} refuses new jobs for ${many(full.total, 'full key')}`, {
    because: toldOf('KEYS_FULL', full.keys, one => many(unfinishedOf(one), 'unfinished job')),
    remedy: advice`allow a key more jobs with ${command('queue set-key', queue, [], { '--key': 'KEY', '--max-jobs': 'N' })}, or drop its jobs with ${command('queue purge', queue, [], { '--key': 'KEY' })}`,
  })
}

function isHeld({ limitedBy, blocked }: KeyView): boolean {
  return (
    blocked > 0 &&
    (limitedBy === 'paused' || limitedBy === 'hold' || limitedBy === 'rate' || limitedBy === 'wait')
  )
}

function heldKeys(queue: QueueRow, { settings, largest, oldest }: KnownKeys): Finding | null {
  const { held = 0, heldKeys: count } = queue.ofStatuses?.keys ?? {}
  if (held === 0) return null
  const keys = [...settings.keys, ...largest.keys, ...oldest.keys].filter(isHeld)
  return finding(
    'KEYS_HELD',
    `${jobsWait(held, shownName(queue))} for ${count === undefined ? 'keys' : many(count, 'key')}`,
    {
      because: toldOf('KEY_BACKLOG', keys, backlogText).slice(0, KEYS_TOLD),
      remedy:
        keys.length > 0 && keys.every(({ limitedBy }) => limitedBy === 'wait')
          ? advice`${command('job list', queue, [], { '--state': 'scheduled', '--key': 'KEY' })} shows what the first job of a key waits for`
          : advice`${command('queue set-key', queue, [], { '--key': 'KEY', '--resume': true })} ends a pause or a hold, and --rate gives a key another rate`,
    },
  )
}

function backlogs(queue: QueueRow, { largest, oldest }: KnownKeys): Finding | null {
  const keys = [
    ...largest.keys.filter(one => one.available + one.blocked + (one.unread ?? 0) >= BLOCKED_MIN),
    ...oldest.keys.filter(one => one.oldestMs > LATE_MS),
  ].filter(one => !isHeld(one) && one.limitedBy !== 'dead')
  if (keys.length === 0) return null
  return finding('KEY_BACKLOG', `${shownName(queue)} has a backlog`, {
    because: toldOf('KEY_BACKLOG', keys, backlogText),
    remedy: advice`${command('queue keys', queue)} lists all keys, and ${command('job list', queue, [], { '--key': 'KEY' })} the jobs of one`,
  })
}

function waitingSends(queue: QueueRow): Finding | null {
  const { behindTopic = 0 } = queue.ofStatuses?.keys ?? {}
  if (behindTopic === 0) return null
  return finding(
    'SENDS_WAIT',
    `${jobsWait(behindTopic, shownName(queue))} for earlier records of its topic, to keep the order by key`,
  )
}

function backlogText({ available, blocked, running, oldestMs, unread }: KeyView): string {
  return `${many(available + blocked, 'waiting job')}${unread ? `, ${many(unread, 'unread event')}` : ''} and ${running} running; the next has waited ${durationText(oldestMs)}`
}

function toldOf(code: FindingCode, keys: readonly KeyView[], jobsText: (key: KeyView) => string): Finding[] {
  const byKey = new Map(
    keys.map(one => [JSON.stringify(one.key ?? [one.available, one.blocked, one.retrying]), one]),
  )
  return Array.from(byKey.values(), one => {
    const unnamed = one.isShown ? 'the set of jobs without a key' : 'one key'
    const name = one.key === null ? unnamed : `the key ${contentText(one.key)}`
    const stop = keyStopText(one)
    const failure = one.lastFailure === undefined ? '' : `. Its last failure: ${one.lastFailure.reason}`
    return finding(code, `${name}${stop === null ? '' : ` (${stop})`} has ${jobsText(one)}${failure}`)
  })
}
