import { lossText, useText } from '../../metadata-node/insight/explain/retention-findings.ts'
import type { GroupLag } from '../../metadata-node/insight/figures/round.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { isNearRetention } from '../../shared/protocol/rest/near-retention.ts'
import type { Log } from '../log/logger.ts'

/** The same is said of a group and a topic at most once in this time. */
const AGAIN_MS = 3_600_000
/** The others follow in the next rounds. */
const LINES_PER_ROUND = 20

/** Logs when a group nears the retention of a topic, and when it has lost records. Takes the groups of each round. */
export function retentionLogger(
  log: Log,
  clock: Pick<Clock, 'monotonic'>,
): (groups: readonly GroupLag[]) => void {
  const saidAt = new Map<string, number>()
  return groups => {
    const now = clock.monotonic()
    for (const [key, at] of saidAt) if (now - at >= AGAIN_MS) saidAt.delete(key)
    const said = saidAt.size
    const isDue = (...about: string[]): boolean => {
      const key = JSON.stringify(about)
      if (saidAt.has(key) || saidAt.size - said >= LINES_PER_ROUND) return false
      saidAt.set(key, now)
      return true
    }

    for (const { name: group, byTopic } of groups)
      for (const { topic, lostOffsets, retentionUsed } of byTopic) {
        const who = (): string => `the group ${JSON.stringify(group)}`
        if (lostOffsets > 0 && isDue('lost', group, topic))
          log(
            'warn',
            'group.recordsLost',
            `${who()} has lost records of ${topic}: ${lossText(lostOffsets)}`,
            { group, topic, lostOffsets },
          )
        if (lostOffsets === 0 && isNearRetention(retentionUsed) && isDue('near', group, topic))
          log(
            'warn',
            'group.nearsRetention',
            `${who()} is about to lose records of ${topic}: ${useText(retentionUsed!)}`,
            { group, topic, retentionUsed },
          )
      }
  }
}
