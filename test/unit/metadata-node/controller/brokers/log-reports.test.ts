import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reportsOn } from '../../../../../src/metadata-node/controller/brokers/log-reports.ts'
import { longestLogs } from '../../../../../src/metadata-node/controller/brokers/longest-logs.ts'
import { judgeRecovery } from '../../../../../src/metadata-node/controller/brokers/recovery-verdict.ts'
import { ClusterKey } from '../../../../../src/shared/io/cluster-key.ts'
import type { HttpRequest } from '../../../../../src/shared/io/http-client.ts'
import { brokerProcess, Machine, moved, raised } from '../../../shared/metadata/machine.ts'
import { FakeClock } from '../../consensus/fake-clock.ts'

const PLACE = { topic: 't', partition: 0 }

type Said = { end?: number; trace?: object; traces?: object; meanwhile?: () => void }

/** Two brokers, of which the first has the only replica of t. */
function twoBrokers(): Machine {
  const machine = new Machine()
  machine.accept(raised(20))
  for (const id of [1, 2]) start(machine, id, 'first')
  return machine.withTopic('t', [[1]])
}

function start(machine: Machine, brokerId: number, incarnationId: string): void {
  machine.accept(brokerProcess(brokerId, incarnationId))
  machine.setStatus(brokerId, 'ONLINE')
}

function recovered(machine = twoBrokers()): Machine {
  machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
  return machine
}

function asking({ image }: Machine, said: Record<number, Said>): never {
  const send = async ({ url }: HttpRequest) => {
    const { end, trace, traces, meanwhile } = said[Number(new URL(url).port) - 9_000] ?? {}
    meanwhile?.()
    const body = {
      logs: end === undefined ? [] : [{ ...PLACE, end, epoch: end === 0 ? null : 1 }],
      traces: {
        recoveredAt: image.cluster.recoveredAt ?? 0,
        isBlank: false,
        partitions: trace ? [{ ...PLACE, ...trace }] : [],
        ...traces,
      },
    }
    return { status: 200, headers: {}, body }
  }
  const key = new ClusterKey('k'.repeat(16))
  return { metadata: { image }, http: { send }, clock: new FakeClock(), key } as never
}

async function verdictOf(machine: Machine, said: Record<number, Said>) {
  const [one] = await reportsOn(asking(machine, said), [PLACE])
  return judgeRecovery(one!)
}

const ELECTED = { kind: 'elect', brokerId: 1 }
const waitsFor = (...silent: number[]) => ({ kind: 'waits', silent, blank: [] })

test('log reports: a replica that a move adds to a waiting partition is no witness that it was empty', async () => {
  const machine = recovered()
  const newcomer = { end: 0, trace: { wasReplica: false } }
  assert.equal((await verdictOf(machine, { 1: newcomer })).kind, 'missing')
  machine.accept(moved('t', [2]))
  assert.equal((await verdictOf(machine, { 1: newcomer, 2: { end: 0 } })).kind, 'missing')
})

test('log reports: the answer of a process does not count for the next one', async () => {
  const machine = recovered()
  const meanwhile = () => start(machine, 1, 'second')
  assert.deepEqual(await verdictOf(machine, { 1: { end: 5, meanwhile } }), waitsFor(1))
  assert.deepEqual(await verdictOf(machine, { 1: { end: 5 } }), ELECTED)
})

test('log reports: a broker whose logs do not follow the recovered metadata yet is waited for', async () => {
  for (const traces of [{ recoveredAt: null }, { recoveredAt: 0 }]) {
    assert.deepEqual(await verdictOf(recovered(), { 1: { end: 5, traces } }), waitsFor(1))
    assert.deepEqual(await verdictOf(recovered(), { 1: { end: 5 }, 2: { traces } }), waitsFor(2))
  }
})

test('log reports: a broker without a replica that does not run is waited for in a clone only', async () => {
  const [original, clone] = [twoBrokers(), twoBrokers()]
  for (const machine of [original, clone]) machine.setStatus(2, 'OFFLINE')
  clone.accept({ type: 'ChangeTiersCommand', formerId: 'original', goesForward: false, time: 1e6 })
  clone.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000, allWait: true, time: 1e6 })
  assert.deepEqual(await verdictOf(recovered(original), { 1: { end: 5 } }), ELECTED)
  assert.deepEqual(await verdictOf(clone, { 1: { end: 5 } }), waitsFor(2))
})

test('log reports: the empty directory of a broker that has never had a disk holds up nothing', async () => {
  assert.deepEqual(await verdictOf(recovered(), { 1: { end: 5 }, 2: { traces: { isBlank: true } } }), ELECTED)
})

test('log reports: without a recovery, an unclean election passes over kept logs', async () => {
  const machine = twoBrokers()
  machine.accept(moved('t', [1, 2]))
  const said = { 1: { end: 5 }, 2: { end: 0, trace: { kept: { end: 9, epoch: 1 } } } }
  assert.deepEqual(await longestLogs(asking(machine, said), [PLACE]), new Map([['t-0', 1]]))
})

test('log reports: a broker whose request fails is waited for, and the reason is kept', async () => {
  const meanwhile = () => assert.fail('no route')
  const [one] = await reportsOn(asking(recovered(), { 1: { meanwhile } }), [PLACE])
  assert.deepEqual(judgeRecovery(one!), waitsFor(1))
  assert.deepEqual([...one!.faults], [[1, 'broker 1 does not answer']])
})
