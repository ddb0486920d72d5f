import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonical } from '../../../../src/shared/metadata/canonical.ts'
import { hashCluster } from '../../../../src/shared/metadata/cluster-hash.ts'
import { OWN_CONFIGS_ARE_HASHED_APART } from '../../../../src/shared/metadata/features.ts'
import { shareRulesOf } from '../../../../src/shared/metadata/share-config.ts'
import { hexOf, RowHasher } from '../../../../src/shared/metadata/state-hash.ts'
import { HistoryMachine } from '../../metadata-node/controller/history-machine.ts'
import { raised } from './machine.ts'

const ATTEMPTS = 'share.delivery.count.limit'

function setAttempts(machine: HistoryMachine, name: string, attempts: string | null): void {
  machine.accept({ type: 'ChangeOwnConfigCommand', kind: 'group', name, config: { [ATTEMPTS]: attempts } })
}

function withQueues(level: number): HistoryMachine {
  const machine = new HistoryMachine()
  machine.accept(raised(level))
  for (const name of ['b', 'a b', '10', 'a', '9', 'gone', 'ä"']) setAttempts(machine, name, '3')
  machine.accept({
    type: 'ChangeOwnConfigCommand',
    kind: 'broker',
    name: '9',
    config: { 'message.max.bytes': '5000' },
  })
  setAttempts(machine, 'a', '4')
  setAttempts(machine, 'gone', null)
  return machine
}

test('own configs: are sorted by kind and name, and hashed as one text before level 20, as release 0.6 does', () => {
  const { cluster } = withQueues(OWN_CONFIGS_ARE_HASHED_APART - 1).image
  assert.deepEqual(
    cluster.ownConfigs!.map(({ name }) => name),
    ['9', '10', '9', 'a', 'a b', 'b', 'ä"'],
  )
  assert.equal(hexOf(hashCluster(cluster)), hexOf(new RowHasher().text(canonical(cluster)).finish()))
})

test('own configs: from level 20 on the state hash follows each of them, however the image came about', () => {
  const [machine, upgraded] = [
    withQueues(OWN_CONFIGS_ARE_HASHED_APART),
    withQueues(OWN_CONFIGS_ARE_HASHED_APART - 1),
  ]
  upgraded.accept(raised(OWN_CONFIGS_ARE_HASHED_APART))
  const { stateHash } = machine.image
  assert.equal(upgraded.image.stateHash, stateHash)
  setAttempts(machine, 'b', '5')
  assert.notEqual(machine.image.stateHash, stateHash)
  setAttempts(machine, 'b', '3')
  assert.equal(machine.image.stateHash, stateHash)
})

test('own configs: the hash reads those of a queue once, however often other queues change', () => {
  let reads = 0
  const config = {
    get [ATTEMPTS]() {
      reads += 1
      return '3'
    },
  }
  const own = { kind: 'group', name: 'a', config } as const
  const { cluster } = withQueues(OWN_CONFIGS_ARE_HASHED_APART).image
  for (const other of cluster.ownConfigs!) hashCluster({ ...cluster, ownConfigs: [own, other] })
  assert.equal(reads, 1)
})

test('share rules: stay parsed when another queue changes, and follow their own configs and their defaults', () => {
  const machine = withQueues(OWN_CONFIGS_ARE_HASHED_APART)
  const rulesOf = (name: string) => shareRulesOf(machine.image.cluster, name)
  const before = rulesOf('a')
  setAttempts(machine, 'b', '5')
  assert.equal(rulesOf('a'), before)
  assert.deepEqual([rulesOf('a').deliveriesMax, rulesOf('b').deliveriesMax], [4, 5])
  machine.accept({
    type: 'ChangeClusterConfigCommand',
    config: { 'group.share.record.lock.duration.ms': '45000' },
  })
  assert.deepEqual([rulesOf('a').lockMs, rulesOf('unknown').lockMs], [45_000, 45_000])
})
