// The keys of a queue: their backlogs, and their own settings.

import Type, { type Static } from 'typebox'
import { KEY_LIMITS } from '../base/queue-ranges.ts'
import { closed, Nullable } from './fields.ts'
import { count, flag, nonEmpty, object, oneOf, positive, text, whole } from './job-fields.ts'
import { NameQuery } from './named-path.ts'
import { Base64, recordContent } from './record-schemas.ts'
import { KEY_STOPS } from './status-limits.ts'
import { KEY_SETTINGS } from './texts/key-text.ts'

const limit = (description: string, maximum: number) =>
  Type.Optional(whole(`${description}. 0: no limit`, maximum))
const Key = Type.String({ description: 'as its jobs have it' })

export const KeySha256 = Type.Optional(
  Type.String({
    pattern: '^[0-9a-f]{64}$',
    description:
      'in the place of a key that is too long for a URL, or is not text: its SHA-256, in hexadecimal',
  }),
)

export const KeySettings = Type.Object(
  {
    weight: Type.Optional(
      positive(
        'in a fair queue, keys share the slots in proportion to their weights. The usual weight is 1',
        KEY_LIMITS.weight,
      ),
    ),
    maxRunning: limit("in the place of the queue's maxRunningPerKey", KEY_LIMITS.maxRunning),
    rate: Type.Optional(text("in the place of the queue's ratePerKey. Empty: no limit", 100)),
    maxJobs: limit("in the place of the queue's maxJobsPerKey", KEY_LIMITS.maxJobs),
  },
  { description: "the key's own settings. For those that are left out, the queue's hold" },
)
export type KeySettings = Static<typeof KeySettings>

export const SetKeyBody = object('what is left out stays', {
  key: Type.Union([Key, Base64]),
  isPaused: flag('true: none of its jobs begins. false also ends the hold of a handler'),
  ...KeySettings.properties,
  resets: Type.Optional(
    Type.Union(
      [Type.Boolean(), Type.Array(Type.Enum([...KEY_SETTINGS]), { maxItems: KEY_SETTINGS.length })],
      {
        description: 'true: its earlier weight and limits are dropped. A list: only these are',
      },
    ),
  ),
})
export type SetKeyBody = Static<typeof SetKeyBody>

export const KEY_ORDERS = ['largest', 'oldest', 'failures', 'full', 'settings', 'dead'] as const
export const KeysAsked = Type.Object({
  key: Type.Optional(Key),
  keySha256: KeySha256,
  by: Type.Optional(
    oneOf(
      KEY_ORDERS,
      'largest: all keys with unfinished or dead jobs. oldest: those with waiting jobs. failures: by their retrying and dead jobs. full: those whose sends are refused. settings: those that are paused or held, or have their own settings. dead: those that a dead job holds. Left out: largest',
    ),
  ),
  search: Type.Optional(
    nonEmpty(
      "only keys with this text in their first 200 characters, in any case of letters. It needs READ on the queue's schedule",
      200,
    ),
  ),
  limit: Type.Optional(positive('left out: 20', 1_000)),
})
export type KeysAsked = Static<typeof KeysAsked>
export const KeysQuery = Type.Object({ ...NameQuery.properties, ...KeysAsked.properties }, closed)

export const KeyView = Type.Object({
  key: recordContent.key,
  isShown: Type.Boolean({ description: "false: `key` is null, since it needs READ on the queue's schedule" }),
  scheduled: count('jobs that wait for their time'),
  available: count('jobs that wait only for a worker'),
  running: count('jobs that a worker holds'),
  retrying: count('jobs in a backoff'),
  blocked: count('jobs that wait for this key, or for their children'),
  unread: Type.Optional(
    count('its events that stay in the topic until it has fewer jobs; an upper bound. Left out: none'),
  ),
  dead: Type.Optional(count('dead jobs')),
  completed: Type.Optional(count('completed jobs that are kept. Only a single key has it')),
  isFull: flag('true: its sends are refused with KEY_IS_FULL'),
  lastFailure: Type.Optional(
    Type.Object(
      { at: count('epoch milliseconds'), reason: Type.String({ description: 'as the worker has given it' }) },
      {
        description:
          "of its jobs that are dead or are tried again, also if the attempt did not count. It needs READ on the queue's schedule",
      },
    ),
  ),
  heldBy: Type.Optional(
    Type.Object(
      {
        id: Type.String({ description: 'as it was sent' }),
        runId: Type.String({ description: 'names this very job' }),
      },
      { description: "the dead job that holds it. It needs READ on the queue's schedule" },
    ),
  ),
  warning: Type.Optional(
    Type.String({ description: 'after a change: why a setting that was given has no effect' }),
  ),
  oldestMs: count('how long its next job has been due; 0: there is none'),
  limitedBy: Nullable(
    Type.Enum([...KEY_STOPS], {
      description:
        'why none of its jobs may begin now. backoff: under order by key, an earlier job is in one. wait: one sleeps, or waits for a signal. dead: one is dead',
    }),
  ),
  until: Nullable(count('epoch milliseconds at which its hold ends, or its rate lets a job begin')),
  settings: KeySettings,
})
export type KeyView = Static<typeof KeyView>

export const KeyList = Type.Object({
  keys: Type.Array(KeyView, { description: 'the jobs without a key are listed as one, whose `key` is null' }),
  total: count('of all keys that are meant'),
  unsearched: Type.Optional(
    count('the keys that a search has not come to. The same search goes on from there'),
  ),
})
export type KeyList = Static<typeof KeyList>
