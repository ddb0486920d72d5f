import { test } from 'node:test'
import { unlessInstalled } from '../harness/installed.ts'
import { assertAlerts, PROMTOOL } from '../harness/promtool.ts'
import { RetentionScene } from './retention-scene.ts'

test(
  'alerts fire for a group that has lost records or soon will, and not for one that has time or has read all',
  unlessInstalled(PROMTOOL),
  async () => {
    await using scene = await RetentionScene.start()
    await scene.group('near', 10, { days: 7.6 })
    await scene.group('far', 10, { days: 7.4 })
    await scene.group('done', 1_000, { days: 9 })
    await scene.group('lost', 10)
    for (const name of ['done', 'lost']) await scene.expire(name)
    const samples = await scene.metricIs('dmq_group_lost_offsets', 'lost', 990)
    const behind = {
      name: 'dmq_group_lag_records',
      labels: { group: 'behind', topic: 'any' },
      value: 100_001,
    }

    assertAlerts('group', Array(20).fill([...samples, behind]), 1, [
      { alertname: 'DmqGroupBehind', group: 'behind' },
      { alertname: 'DmqGroupLostRecords', group: 'lost' },
      { alertname: 'DmqGroupNearsRetention', group: 'near' },
    ])
  },
)
