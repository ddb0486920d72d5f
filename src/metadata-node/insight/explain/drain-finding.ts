import { counted } from 'dmq-wire/base/counted'
import { drainStateText, neededText } from 'dmq-wire/rest/texts/drain-text'
import type { DrainReport } from '../servers/drain-state.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'
import { firstOf, NAMED_MAX } from './hosted-replicas.ts'

/** For a broker that is drained or decommissioned, or is to be. */
export function drainFinding(report: DrainReport): Finding {
  const { brokerId, mode, state, left, leaders, replicas, neededBy } = report
  const since = report.since!
  const is = `broker ${brokerId} is ${drainStateText(mode!, state!)}`
  const undrain = dmq('broker undrain', [brokerId])
  if (state === 'DONE') {
    const remedy = advice`when it is to take part again: ${undrain}`
    return finding('DRAINED', `${is}: nothing is left on it that was to go`, { since, remedy })
  }
  if (state === 'NEEDED') {
    const remedy =
      neededBy.always === neededBy.count
        ? 'give these partitions another replica before you stop it, or accept that they refuse writes meanwhile'
        : 'do not stop it before the other replicas of these partitions are in sync'
    return finding('STILL_NEEDED', `${is}: ${neededText(neededBy)}`, { since, remedy })
  }

  const all = mode === 'DRAIN' ? leaders.left : replicas.left
  const kept = mode === 'DRAIN' ? `leads ${counted(all, 'partition')}` : `holds ${counted(all, 'replica')}`
  const ofFirst = all > left.length ? ` of the first ${left.length}` : ''
  const because = [...Map.groupBy(left, ({ why }) => why)].slice(0, NAMED_MAX).map(([why, places]) => {
    const names = places.slice(0, NAMED_MAX).map(({ topic, partition }) => `${topic}-${partition}`)
    return finding('NOT_DRAINED', `${firstOf(names, places.length, ofFirst)}: ${why}`)
  })
  const remedy = state === 'STUCK' && {
    remedy: advice`remove that cause, or take the broker back: ${undrain}`,
  }
  return finding('NOT_DRAINED', `${is}: it still ${kept}`, { since, because, ...remedy })
}
