// Which keys of a direct queue have its backlog, and what holds them up.

import { counted } from '../../../shared/base/counted.ts'
import { durationText } from '../../../shared/base/duration.ts'
import { BLOCKED_MIN } from '../../../shared/protocol/rest/job-limits.ts'
import type { KeyView } from '../../../shared/protocol/rest/key-schemas.ts'
import { keyStopText } from '../../../shared/protocol/rest/key-text.ts'
import type { QueueRow } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { command, contentText, LATE_MS, shownName } from './explain-queue.ts'
import { type Finding, finding } from './finding.ts'

export const KEYS_TOLD = 3

/** The first keys of each list. `withSettings`: those that are paused or held are among them. */
export type KnownKeys = Readonly<Record<'largest' | 'oldest' | 'withSettings', readonly KeyView[]>>

export function keyFindings(queue: QueueRow, { largest, oldest, withSettings }: KnownKeys): Finding[] {
  const { held = 0 } = queue.ofStatuses?.keys ?? {}
  const isHeld = ({ limitedBy, blocked }: KeyView): boolean =>
    blocked > 0 && (limitedBy === 'paused' || limitedBy === 'hold' || limitedBy === 'rate')
  const backlogs = [
    ...largest.filter(one => one.available + one.blocked >= BLOCKED_MIN),
    ...oldest.filter(one => one.oldestMs > LATE_MS),
  ].filter(one => !isHeld(one))
  const findings: Finding[] = []
  if (held > 0)
    findings.push(
      finding(
        'KEYS_HELD',
        `keys are paused, held or at their rates: ${shownName(queue)} has ${counted(held, 'job')} waiting for those`,
        {
          because: toldOf([...withSettings, ...largest].filter(isHeld)).slice(0, KEYS_TOLD),
          remedy: `${command('queue set-key', queue, ' --key KEY --resume')} ends a pause or a hold, and --rate gives a key another rate`,
        },
      ),
    )
  if (backlogs.length > 0)
    findings.push(
      finding('KEY_BACKLOG', `these keys have the largest and the oldest backlogs of ${shownName(queue)}`, {
        because: toldOf(backlogs),
        remedy: `${command('queue keys', queue)} lists more, and ${command('job list', queue, ' --key KEY')} the jobs of one`,
      }),
    )
  return findings
}

function toldOf(keys: readonly KeyView[]): Finding[] {
  const byKey = new Map(keys.map(one => [JSON.stringify(one.key ?? [one.available, one.blocked]), one]))
  return Array.from(byKey.values(), one => {
    const name =
      one.key === null
        ? one.isShown
          ? 'the jobs without a key'
          : 'one key'
        : `the key ${contentText(one.key)}`
    const jobs = `${counted(one.available + one.blocked, 'job')} waiting, the next for ${durationText(one.oldestMs)}`
    return finding(
      'KEY_BACKLOG',
      `${name}: ${[jobs, `${one.running} running`, keyStopText(one) ?? []].flat().join('; ')}`,
    )
  })
}
