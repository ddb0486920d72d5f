import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configCommands } from '../../../../src/clients/copy/kafka/cluster-settings.ts'

test('the timings of groups are set by one command, since one may need the bounds of another', () => {
  const configs = [
    { name: 'group.share.heartbeat.interval.ms', value: '500' },
    { name: 'num.partitions', value: '6' },
    { name: 'group.share.min.heartbeat.interval.ms', value: '100' },
  ]
  assert.deepEqual(configCommands(configs), [
    'dmq config set group.share.heartbeat.interval.ms=500 group.share.min.heartbeat.interval.ms=100',
    'dmq config set num.partitions=6',
  ])
})
