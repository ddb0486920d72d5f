import type { Settings } from '../../security/mode.ts'
import { settingsOf } from '../../security/mode.ts'
import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'

/** Sets what the cluster demands of its callers. The proposer has looked before who would be cut off. */
export type SetSecurityModeCommand = {
  readonly type: 'SetSecurityModeCommand'
  readonly time: number
  readonly settings: Settings
  /** The mode counts as set after this time. Nodes keep the newest mode that they have seen. */
  readonly after?: number
}

export function decide(
  { security: { mode } }: Image,
  { settings, after = 0 }: SetSecurityModeCommand,
  { time }: Moment,
): Decision {
  const since = Math.max(time, mode.since + 1, after + 1)
  return {
    changes: [
      { kind: 'securityChanged', rows: [{ kind: 'modeSet', mode: { ...settingsOf(settings), since } }] },
    ],
  }
}
