// Members of KIP-848 and of share groups are told their sessions and heartbeats. Each of these four configs of a group has three
// configs of all brokers, by Kafka's names:
//
//   consumer.session.timeout.ms    group.consumer.session.timeout.ms        its default
//                                  group.consumer.min.session.timeout.ms    its bounds
//                                  group.consumer.max.session.timeout.ms

import { type ConfigRule, INT32_MAX, type IntegerRule } from './config-rule.ts'
import { GROUP_BOUNDS_CAN_BE_SET } from './features.ts'

type Config = Readonly<Record<string, string>>
type Kind = 'consumer' | 'share'
export type Timing = { readonly sessionMs: number; readonly heartbeatMs: number }

/** The names of a group's config, and of its default and bounds for all brokers. `rule` has Kafka's defaults for these three. */
type Setting = Readonly<Record<'own' | 'usual' | 'min' | 'max', string>> & { readonly rule: IntegerRule }

export const HEARTBEAT_RULE: IntegerRule = { type: 'integer', min: 5_000, max: 15_000, default: '5000' }
export const SESSION_RULE: IntegerRule = { type: 'integer', min: 45_000, max: 60_000, default: '45000' }

const BEATS_PER_SESSION = 3

function setting(kind: Kind, name: string, rule: IntegerRule): Setting {
  const ofAll = (infix: string): string => `group.${kind}.${infix}${name}`
  return { own: `${kind}.${name}`, usual: ofAll(''), min: ofAll('min.'), max: ofAll('max.'), rule }
}

function settingsOf(kind: Kind): Readonly<Record<'heartbeat' | 'session', Setting>> {
  return {
    heartbeat: setting(kind, 'heartbeat.interval.ms', HEARTBEAT_RULE),
    session: setting(kind, 'session.timeout.ms', SESSION_RULE),
  }
}

const OF_KINDS = { consumer: settingsOf('consumer'), share: settingsOf('share') }
export const TIMING_SETTINGS: readonly Setting[] = Object.values(OF_KINDS).flatMap(Object.values)

/** The configs of all brokers, each with its widest range. {@link timingFault} judges them together. */
export const TIMING_CONFIG: Readonly<Record<string, ConfigRule>> = Object.fromEntries(
  TIMING_SETTINGS.flatMap(({ usual, min, max, rule }) =>
    Object.entries({ [usual]: rule.default, [min]: rule.min, [max]: rule.max }).map(([name, value]) => [
      name,
      { type: 'integer', min: 1, max: INT32_MAX, default: `${value}`, since: GROUP_BOUNDS_CAN_BE_SET },
    ]),
  ),
)

function boundsOf({ min, max, rule }: Setting, ofAll: Config): { min: number; max: number } {
  return { min: Number(ofAll[min] ?? rule.min), max: Number(ofAll[max] ?? rule.max) }
}

/** Whether the range of this config of a group depends on the cluster. */
export function isGroupTiming(name: string): boolean {
  return TIMING_SETTINGS.some(({ own }) => own === name)
}

/** Returns the rule for a config of a group, with the bounds that all brokers have for it, if any. */
export function boundedRule(name: string, rule: ConfigRule, ofAll: Config): ConfigRule {
  const found = TIMING_SETTINGS.find(({ own }) => own === name)
  return found === undefined ? rule : { ...found.rule, ...boundsOf(found, ofAll) }
}

/** Returns how a refused value of a group could be allowed. Empty: it has no bounds that can be set. */
export function boundsHint(name: string): string {
  const found = TIMING_SETTINGS.find(({ own }) => own === name)
  return found === undefined ? '' : `; ${found.min} and ${found.max} of all brokers set that range`
}

/** Returns how the configs of all brokers contradict each other. Null: they do not. */
export function timingFault(ofAll: Config): string | null {
  for (const one of TIMING_SETTINGS) {
    const { min, max } = boundsOf(one, ofAll)
    if (min > max) return `${one.min} is ${min}; expected at most ${one.max}, which is ${max}`
    const usual = Number(ofAll[one.usual] ?? min)
    if (usual < min || usual > max)
      return `${one.usual} is ${usual}; expected an integer from ${min} to ${max}${boundsHint(one.own)}`
  }
  return heartbeatFault(ofAll, {})
}

/** Returns why a heartbeat interval that is set would end each session. Null: none would. */
export function heartbeatFault(ofAll: Config, own: Config): string | null {
  for (const { heartbeat, session } of Object.values(OF_KINDS)) {
    const heartbeatMs = setValue(heartbeat, ofAll, own)
    const sessionMs = sessionOf(session, ofAll, own)
    if (heartbeatMs !== null && heartbeatMs >= sessionMs)
      return `${heartbeat.own} would be ${heartbeatMs}; expected less than ${session.own}, which would be ${sessionMs}`
  }
  return null
}

/** Returns what is in force for a group. `usualHeartbeatMs`: the broker's own default, which no bounds apply to. */
export function timingOf(
  kind: Kind,
  ofAll: Config = {},
  own: Config = {},
  usualHeartbeatMs?: number,
): Timing {
  const { heartbeat, session } = OF_KINDS[kind]
  const sessionMs = sessionOf(session, ofAll, own)
  const wanted =
    setValue(heartbeat, ofAll, own) ?? usualHeartbeatMs ?? bounded(heartbeat, ofAll, heartbeat.rule.default)
  // A session may have been shortened below a default, or below what a group had set before.
  const heartbeatMs = wanted < sessionMs ? wanted : Math.ceil(sessionMs / BEATS_PER_SESSION)
  return { sessionMs, heartbeatMs }
}

function sessionOf(session: Setting, ofAll: Config, own: Config): number {
  return setValue(session, ofAll, own) ?? bounded(session, ofAll, session.rule.default)
}

function setValue(one: Setting, ofAll: Config, own: Config): number | null {
  const value = own[one.own] ?? ofAll[one.usual]
  return value === undefined ? null : bounded(one, ofAll, value)
}

/** The bounds may have changed since a group's value was set. */
function bounded(one: Setting, ofAll: Config, value: string): number {
  const { min, max } = boundsOf(one, ofAll)
  return Math.min(Math.max(Number(value), min), max)
}
