import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Machine, raised } from './machine.ts'

function machineWith(config: Record<string, string | null> = {}): Machine {
  const machine = new Machine()
  machine.accept(raised(13))
  if (Object.keys(config).length > 0) machine.accept({ type: 'ChangeClusterConfigCommand', config })
  return machine
}

describe('configs of all brokers', () => {
  test('hold for topics that say nothing else', () => {
    const machine = machineWith({ 'log.retention.ms': '1000', 'message.max.bytes': '50' })
    machine.withBrokers(1).withTopic('t', [[1]], { 'retention.ms': '7' })
    const { image } = machine
    assert.deepEqual(image.configOf(image.topic('t')!), { 'max.message.bytes': '50', 'retention.ms': '7' })
  })

  test('have their defaults again, and then nothing is left of them', () => {
    const machine = machineWith()
    const { stateHash } = machine.image
    machine.accept({ type: 'ChangeClusterConfigCommand', config: { 'num.partitions': ' 6 ' } })
    assert.deepEqual(machine.image.cluster.config, { 'num.partitions': '6' })
    machine.accept({ type: 'ChangeClusterConfigCommand', config: { 'num.partitions': null } })
    assert.equal(machine.image.stateHash, stateHash)
  })

  test('are all refused where one is wrong', () => {
    const machine = machineWith()
    for (const [name, value] of [
      ['num.partitions', '0'],
      ['retention.ms', '1'],
      ['min.insync.replicas', '2'],
      ['nonsense', null],
      ['constructor', '1'],
    ] as const) {
      const config = { 'log.retention.ms': '5', [name]: value }
      machine.refuse({ type: 'ChangeClusterConfigCommand', config }, 'INVALID_CONFIG')
    }
    assert.equal(machine.image.cluster.config, undefined)
  })
})
