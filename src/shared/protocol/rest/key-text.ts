// The words for the state of a key, which the command, the console and explanations share.

import { timeText } from '../../base/time-text.ts'
import type { KeyView } from './key-schemas.ts'

/** Null: its jobs may begin. */
export function keyStopText({ limitedBy, until }: Pick<KeyView, 'limitedBy' | 'until'>): string | null {
  if (limitedBy === 'hold') return `held until ${timeText(until)}`
  const texts = {
    paused: 'paused',
    rate: 'at its rate',
    running: 'at max running',
    backoff: 'waits for a retry',
  }
  return limitedBy && texts[limitedBy]
}

/** Empty: it has those of its queue. */
export function keySettingsText({ weight, maxRunning, rate, maxJobs }: KeyView['settings']): string {
  return Object.entries({ weight, 'max running': maxRunning, rate, 'max jobs': maxJobs })
    .flatMap(([name, value]) => (value === undefined ? [] : `${name} ${value || 'unlimited'}`))
    .join(', ')
}
