import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queueLimitFault } from '../../../../src/shared/metadata/queue-limits.ts'

test('several partitions take a rate, and a limit of running jobs that leaves one to each, from level 19 on', () => {
  const isTaken = (level: number, config: Record<string, string>) =>
    queueLimitFault(
      { cluster: { features: { 'metadata.version': level } } } as never,
      { name: 'q', config },
      'q',
      3,
    ) === null
  const configs = [
    { 'dmq.share.rate': '1/s' },
    { 'dmq.share.max.running': '3' },
    { 'dmq.share.max.running': '2' },
  ]
  assert.deepEqual(
    configs.map(config => isTaken(18, config as never)),
    [false, false, false],
  )
  assert.deepEqual(
    configs.map(config => isTaken(19, config as never)),
    [true, true, false],
  )
})
