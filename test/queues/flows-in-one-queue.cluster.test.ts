// Within one queue, what takes effect in the transaction that has made it, and what has to go through the outbox.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { deliverWithinQueue } from '../../src/storage-node/jobs/flows/short-way.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { withoutLimit } from '../../src/storage-node/jobs/store/capacity.ts'
import { apply } from '../../src/storage-node/jobs/store/changes/changes.ts'
import type { Store } from '../../src/storage-node/jobs/store/store.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { interceptCalls } from './leader-calls.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { queueIn } from './many-jobs-scene.ts'

const flowIn = (queue: string, ...children: object[]) => ({
  add: {
    id: 'p',
    value: 'p',
    descendants: children.map(own => ({ queue, id: 'c', value: 'c', ...own })),
  },
})
const takeOf = (request: string) => ({ take: { worker: 'w', request, max: 10, lockMs: 0 } })
const endOf = ({ status: { id, lock } }: any, outcome: 'completed' | 'failed') => ({
  end: { id, lock, outcome },
})

/** Resolves with how many links and reports of a change would go the short way. Nothing is stored. */
function countDelivered(store: Store, change: Change, isDue = false): Promise<number> {
  return store.writeMany(async open => {
    const savepoint = open.savepoint()
    assert.equal((await apply(open, change, { takeRows: withoutLimit(open) })).error, undefined)
    await deliverWithinQueue(open, { isConfirmed: () => true, isDue: () => isDue })
    const { length } = open.effects.of('delivered')
    open.rollBack(savepoint)
    return length
  })
}

describe('the short way of links and reports', () => {
  const shared = sharedScene(1)
  const client = () => shared.scene.cluster.nodes.running[0]!.jobs.leaders

  test('a parent that its own request cancels or removes gets no child that a worker could take', async () => {
    for (const [name, changes, ids] of [
      ['kept', [], ['c']],
      ['cancelled', [{ cancel: { id: 'p' } }], []],
      ['removed', [{ remove: { id: 'p', withDescendants: true } }], []],
    ] as const) {
      const queue = await queueWithLeaderIn(shared.scene, name)
      const { taken } = (await queue.change([flowIn(name, {}), ...changes, takeOf('1')])).at(-1)
      assert.deepEqual(valuesOf(taken.jobs), ids, name)
    }
  })

  test('under order by key, a child does not overtake the records of its key', async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'ordered', { order: 'key' })
    await queue.write(['record'], 'k')
    await queue.change([flowIn('ordered', { key: 'k' })])
    assert.deepEqual(valuesOf(await scene.take('ordered', 1)), ['record'])
  })

  test('the success of a child whose link is not confirmed stays as a report, and the child runs once', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'unconfirmed')
    const lossy = interceptCalls(t, client(), 'carryFlows', async (send, { about, items }) => {
      const response = await send()
      return about === 'links' && items.length > 0 ? UNKNOWN : response
    })
    // A unique child comes through the outbox.
    await queue.change([flowIn('unconfirmed', { reserves: 'untilDone', keepCompleted: { count: 0 } })])
    await scene.accept('unconfirmed', await scene.take('unconfirmed', 1))
    assert.deepEqual(
      [await queue.states('p', 'c'), queue.leader().store.table.count('reports')],
      [['delayed', undefined], 1],
    )
    lossy.mock.restore()
    await queue.until({ p: 'waiting', c: undefined })
    assert.equal((await queue.read({})).counts.completedTotal, 1)
  })

  test('a report that replaces a stored one does not take it, since that one may still arrive', async t => {
    const queue = await queueWithLeaderIn(shared.scene, 'replaced')
    interceptCalls(t, client(), 'carryFlows', () => UNKNOWN)
    const [, first] = await queue.change([
      flowIn('replaced', { ifFailed: 'wait' }, { id: 'other' }),
      takeOf('1'),
    ])
    const [child, other] = first.taken.jobs
    await queue.change([endOf(child, 'failed')])
    const [, second] = await queue.change([{ move: { id: 'c' } }, takeOf('2')])
    const { store } = queue.leader()
    assert.equal(await countDelivered(store, endOf(other, 'completed')), 1)
    assert.equal(await countDelivered(store, endOf(second.taken.jobs[0], 'completed')), 0)
  })

  test('a row does not take it while the outbox has an earlier one of its name', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'due')
    await queue.read({})
    const { store } = queue.leader()
    assert.equal(await countDelivered(store, flowIn('due', {})), 1)
    assert.equal(await countDelivered(store, flowIn('due', {}), true), 0)
  })

  test('a schedule that is not named after its target adds no child', async () => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'mistyped')
    await queue.read({})
    const { store } = queue.leader()
    await scene.retarget('mistyped.scheduled', 'elsewhere')
    await until('its leader has the new target', async () => store.queue === 'elsewhere')
    await until('it runs no queue any more', async () => queue.leader() === null)
    await assert.rejects(countDelivered(store, flowIn('elsewhere', {})), NotLeaderOrNotReady)
  })
})
