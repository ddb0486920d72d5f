import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkOwnConfig } from '../../../../src/shared/metadata/own-config.ts'
import { plainBackoffMs, shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'

test('only a maximum that was given cuts the first backoff', () => {
  const waits = (config: object) => {
    const { backoff } = shareRulesFrom({ 'share.release.backoff.mode': 'exponential', ...config })
    return [1, 2, 9].map(count => plainBackoffMs(backoff, count))
  }
  assert.deepEqual(waits({}), [2_000, 4_000, 60_000])
  assert.deepEqual(waits({ 'share.release.backoff.ms': '480000' }), [480_000, 480_000, 480_000])
  assert.deepEqual(
    waits({ 'share.release.backoff.ms': '480000', 'share.release.backoff.max.ms': '60000' }),
    [60_000, 60_000, 60_000],
  )
})

test("a rate takes the milliseconds of BullMQ's limiter from level 19 on", () => {
  const check = (rate: string, level: number) => checkOwnConfig('group', 'dmq.share.rate', rate, level)
  assert.deepEqual(check('100/60000ms', 19), { value: '100/60000ms' })
  assert.equal(shareRulesFrom({ 'dmq.share.rate': '100/60000ms' }).rate!.intervalUs, 600_000)
  assert.deepEqual(check('100/9999ms', 18), { value: '100/9999ms' })
  assert.match(JSON.stringify(check('100/60000ms', 18)), /from metadata.version 19 on/)
  for (const rate of ['1/10000d', '1/10000m', '1/1000000000ms']) assert.ok('fault' in check(rate, 19), rate)
})
