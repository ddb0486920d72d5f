import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commandEvent } from '../../../../src/metadata-node/controller/command-events.ts'
import { brokerProcess } from '../../shared/metadata/machine.ts'
import { HistoryMachine } from './history-machine.ts'

test('a process that amends what it says of itself is not logged as registered', () => {
  const names: string[] = []
  const machine = new HistoryMachine()
  machine.metadata.onChange((command, changes) => {
    names.push(commandEvent(machine.image, command, changes)!.name)
  })
  const process = brokerProcess(4, 'first')
  machine.accept(process)
  machine.accept({ ...process, pairedMetadataServiceId: 2 })
  machine.accept({ ...process, pairedMetadataServiceId: 2, incarnationId: 'second' })
  assert.deepEqual(names, ['broker.registered', 'broker.amended', 'broker.registered'])
})
