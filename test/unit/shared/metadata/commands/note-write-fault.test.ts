import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drained, Machine, raised } from '../machine.ts'

const FULL = { reason: 'its disk is full', copies: false }

function cluster() {
  const machine = new Machine()
    .withBrokers(1, 2)
    .withTopic('t', [[1, 2]])
    .withTopic('alone', [[1]])
  machine.accept(raised(16))
  const noted = (brokerId: number, fault: typeof FULL | null) =>
    ({
      type: 'NoteWriteFaultCommand',
      brokerId,
      brokerEpoch: machine.image.broker(brokerId)!.brokerEpoch,
      fault,
    }) as const
  const leaders = () => ['t', 'alone'].map(topic => machine.led(topic).leader)
  return {
    machine,
    noted,
    leaders,
    status: () => [machine.image.broker(1)!.status, machine.image.broker(1)!.statusReason],
  }
}

test('a broker that cannot write keeps only what no other can lead, and comes back by itself', () => {
  const { machine, noted, leaders, status } = cluster()
  machine.accept(noted(1, FULL))
  assert.deepEqual(
    [leaders(), status(), machine.led('t').isr],
    [
      [2, 1],
      ['DRAINING', FULL.reason],
      [1, 2],
    ],
  )
  machine.ignore(noted(1, FULL))
  machine.accept(noted(1, null))
  assert.deepEqual(status(), ['ONLINE', 'it can write again'])
})

test('if no replica can write, the leader stays until one can', () => {
  const { machine, noted, leaders } = cluster()
  machine.accept(noted(2, FULL))
  machine.accept(noted(1, FULL))
  assert.deepEqual(leaders(), [1, 1])
  machine.accept(noted(2, null))
  assert.deepEqual(leaders(), [2, 1])
})

test('a drain outlasts the fault, and the fault outlasts a drain', () => {
  const { machine, noted, status } = cluster()
  machine.accept(drained(1))
  machine.accept(noted(1, FULL))
  machine.accept(drained(1, null))
  assert.deepEqual(status(), ['DRAINING', FULL.reason])
  machine.accept(drained(1))
  machine.accept(noted(1, null))
  assert.deepEqual(status(), ['DRAINING', 'being drained'])
})
