// The words for the state of a key, which the command, the console and explanations share.

import { timeText } from '../../base/time-text.ts'
import type { KEY_ORDERS, KeyView } from '../key-schemas.ts'

/** Null: its jobs may begin. */
export function keyStopText(view: Pick<KeyView, 'limitedBy' | 'until' | 'isFull'>): string | null {
  return [limitText(view), view.isFull && 'full'].filter(Boolean).join(', ') || null
}

function limitText({ limitedBy, until }: Pick<KeyView, 'limitedBy' | 'until'>): string | null {
  if (limitedBy === 'hold') return `held until ${timeText(until)}`
  const texts = {
    paused: 'paused',
    rate: 'at its rate',
    running: 'at max running',
    backoff: 'waits for a retry',
    wait: 'waits for a job that sleeps, or waits for a signal',
    dead: 'held by a dead job',
  }
  return limitedBy && texts[limitedBy]
}

/** Empty: it has those of its queue. */
export function keySettingsText({ weight, maxRunning, rate, maxJobs }: KeyView['settings']): string {
  return Object.entries({ weight, 'max running': maxRunning, rate, 'max jobs': maxJobs })
    .flatMap(([name, value]) => (value === undefined ? [] : `${name} ${value || 'unlimited'}`))
    .join(', ')
}

export const NO_KEYS: Readonly<Record<(typeof KEY_ORDERS)[number], string>> = {
  largest: 'no key has unfinished or dead jobs',
  oldest: 'no job waits',
  failures: 'no job is retrying or dead',
  full: 'no key is full',
  dead: 'no dead job holds a key',
  settings: 'no key is paused or held, or has its own settings',
}

export const KEY_SETTINGS = ['weight', 'maxRunning', 'rate', 'maxJobs'] as const
/** As `dmq queue set-key` names them. */
export const KEY_SETTING_FLAGS = {
  weight: 'weight',
  maxRunning: 'max-running',
  rate: 'rate',
  maxJobs: 'max-jobs',
}
