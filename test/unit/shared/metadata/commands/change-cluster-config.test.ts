import { test } from 'node:test'
import { Machine } from '../machine.ts'

test('a config that older releases do not know waits for its level', () => {
  const machine = new Machine()
  const command = { type: 'ChangeClusterConfigCommand', config: { 'group.max.size': '5' } } as const
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 13 } })
  machine.refuse(command, 'INVALID_CONFIG')
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 14 } })
  machine.accept(command)
})
