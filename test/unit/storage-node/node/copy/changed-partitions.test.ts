import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from '../../../../../src/shared/metadata/command.ts'
import { Image } from '../../../../../src/shared/metadata/image.ts'
import { ChangedPartitions } from '../../../../../src/storage-node/node/copy/changed-partitions.ts'

test('configs of all brokers that change concern every partition, also the first change after a whole image', () => {
  const changed = new ChangedPartitions()
  const { cluster } = new Image()
  assert.equal(changed.take(), null, 'nothing is known yet')

  changed.note([{ kind: 'clusterSet', cluster }])
  assert.equal(changed.take(), null, 'the image may have had configs that are gone now')
  changed.note([{ kind: 'clusterSet', cluster: { ...cluster, moveBytesPerSecond: 5 } }])
  assert.deepEqual(changed.take(), { rows: [], topicIds: new Set() })
  changed.note([{ kind: 'clusterSet', cluster: { ...cluster, config: { 'log.segment.bytes': '1048576' } } }])
  assert.equal(changed.take(), null)
})

test('the commands of a new queue reach only its group; any other command, a new image, or none reaches all', () => {
  const changed = new ChangedPartitions()
  const reachOf = (...commands: object[]) => {
    for (const command of commands) changed.note([], command as Command)
    return changed.takeGroups()
  }
  const topic = { type: 'CreateTopicCommand' }
  const configs = { type: 'ChangeOwnConfigCommand', kind: 'group', name: 'mails' }
  assert.equal(reachOf(topic), null)
  assert.deepEqual(reachOf(configs, topic), new Set(['mails']))
  assert.deepEqual(reachOf(topic), new Set())
  assert.equal(reachOf(), null)
  assert.equal(reachOf({ ...configs, kind: 'broker' }), null)
  assert.equal(reachOf({ type: 'UpdateIsrCommand' }, configs), null)
  changed.noteAll()
  assert.equal(reachOf(topic), null)
})
