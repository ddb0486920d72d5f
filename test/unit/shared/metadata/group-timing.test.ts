import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decide as changeAll } from '../../../../src/shared/metadata/commands/change-cluster-config.ts'
import { decide as changeOwn } from '../../../../src/shared/metadata/commands/change-own-config.ts'
import type { Decision, Moment } from '../../../../src/shared/metadata/decision.ts'
import { GROUP_BOUNDS_CAN_BE_SET as LEVEL } from '../../../../src/shared/metadata/features.ts'
import { TIMING_SETTINGS, timingOf } from '../../../../src/shared/metadata/group-timing.ts'
import type { Image } from '../../../../src/shared/metadata/image.ts'

type Config = Record<string, string>

function imageOf(config: Config, level: number, own: Config = {}): Image {
  const ownConfigs = [{ kind: 'group', name: 'g', config: own }]
  return { cluster: { features: { 'metadata.version': level }, config, ownConfigs } } as unknown as Image
}

const outcome = (decision: Decision): string => ('changes' in decision ? 'taken' : JSON.stringify(decision))

function setAll(config: Record<string, string | null>, before: Config = {}, level: number = LEVEL): string {
  return outcome(
    changeAll(imageOf(before, level), { type: 'ChangeClusterConfigCommand', time: 0, config }, {} as Moment),
  )
}

function setOwn(config: Config, ofAll: Config, before: Config = {}): string {
  const command = { type: 'ChangeOwnConfigCommand', time: 0, kind: 'group', name: 'g', config } as const
  return outcome(changeOwn(imageOf(ofAll, LEVEL, before), command))
}

test('the bounds of all brokers decide what a group and the default may have', () => {
  for (const { own, usual, min, max, rule } of TIMING_SETTINGS) {
    const [low, high] = [Number(rule.min) - 1_000, Number(rule.max) + 1_000]
    const wider = { [min]: `${low}`, [max]: `${high}` }
    for (const value of [low, high]) {
      assert.match(setOwn({ [own]: `${value}` }, {}), RegExp(`from ${rule.min} to ${rule.max}; ${min}`))
      assert.match(setAll({ [usual]: `${value}` }), RegExp(`from ${rule.min} to ${rule.max}; ${min}`))
      assert.equal(setOwn({ [own]: `${value}` }, wider), 'taken')
      assert.equal(setAll({ [usual]: `${value}`, ...wider }), 'taken')
    }
    for (const value of [low - 1, high + 1])
      assert.match(setOwn({ [own]: `${value}` }, wider), /INVALID_CONFIG/)
    assert.match(setAll({ [min]: `${high}` }), /expected at most/)
    assert.match(setAll({ [min]: null }, { ...wider, [usual]: `${low}` }), /INVALID_CONFIG/)
  }
})

test("below their level, the bounds are Kafka's defaults", () => {
  const set = (config: Config): string => setAll(config, {}, LEVEL - 1)
  for (const name of ['group.consumer.session.timeout.ms', 'group.share.min.session.timeout.ms'])
    assert.match(set({ [name]: '50000' }), /from metadata.version 19 on/)
  assert.equal(set({ 'group.share.session.timeout.ms': '50000' }), 'taken')
  assert.match(set({ 'group.share.session.timeout.ms': '44999' }), /an integer from 45000 to 60000"/)
})

test('a heartbeat interval must be shorter than the session', () => {
  const short = { 'group.share.min.session.timeout.ms': '1', 'group.share.session.timeout.ms': '6000' }
  const slow = { 'share.heartbeat.interval.ms': '6000' }
  assert.match(setAll({ 'group.share.heartbeat.interval.ms': '6000' }, short), /expected less than/)
  assert.match(setOwn(slow, short), /expected less than/)
  assert.equal(setOwn({ 'dmq.share.paused': 'true' }, short, slow), 'taken')
  assert.deepEqual(timingOf('share', short, slow), { sessionMs: 6_000, heartbeatMs: 2_000 })
})

test("in force is the group's value, else that of all brokers, within the bounds of today", () => {
  const ofAll = {
    'group.consumer.min.session.timeout.ms': '8000',
    'group.consumer.session.timeout.ms': '10000',
  }
  const sessionOf = (ms: number): number =>
    timingOf('consumer', ofAll, { 'consumer.session.timeout.ms': `${ms}` }).sessionMs
  assert.deepEqual([7_000, 9_000, 70_000].map(sessionOf), [8_000, 9_000, 60_000])
  assert.deepEqual(timingOf('consumer', ofAll, {}, 200), { sessionMs: 10_000, heartbeatMs: 200 })
  assert.deepEqual(timingOf('share', ofAll), { sessionMs: 45_000, heartbeatMs: 5_000 })
})
