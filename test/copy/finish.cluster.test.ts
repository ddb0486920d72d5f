import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { ClusterTarget } from '../../src/clients/copy/cluster-target.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { targetAt } from '../harness/copying.ts'
import { copied, groupAt, newCopy, OneTopic } from '../unit/clients/copy/scene.ts'

describe('a copy into a cluster', () => {
  let cluster: Cluster
  let target: ClusterTarget
  before(async () => {
    cluster = await startCluster()
    target = targetAt(cluster.restUrl)
  })
  after(() => Promise.all([target?.close(), cluster?.[Symbol.asyncDispose]()]))

  const into = (name: string) => ({ renamed: new Map([['t', name]]), clock: nodeClock })
  const finishing = (name: string) => ({ ...into(name), mode: { kind: 'finish' } }) as const
  const twoRecords = () =>
    Object.assign(new OneTopic().add(['a']).add(['b']), { config: { 'retention.ms': '-1' } })
  const offsetsOf = async (groupId: string) => (await cluster.committed(groupId)).map(({ offset }) => offset)

  test('--finish: sets groups back, deletes offsets that the source has deleted, and names the rest', async () => {
    const source = twoRecords()
    source.offsets = ['back', 'emptied', 'deleted'].map(groupId => groupAt(2, groupId))
    await copied(source, target, into('reset'))
    source.offsets = [groupAt(1, 'back'), { ...groupAt(0, 'emptied'), offsets: [] }]
    assert.match((await copied(source, target, into('reset'))).notes.join(), /^group back has read further/)
    assert.deepEqual(await offsetsOf('back'), [2])

    Object.assign(source, { config: { 'retention.ms': '86400000' } })
    const { faults, notes } = await copied(source, target, finishing('reset'))
    assert.deepEqual([faults, await offsetsOf('back'), await offsetsOf('emptied')], [[], [1], []])
    assert.match(notes.join(), /t: retention.ms is -1 at the target, and 86400000 by the source/)
    assert.match(notes.join(), /group deleted has offsets at the target, and the source shows no such group/)
  })

  test('--finish: refuses if a target of an earlier release leaves a group ahead', async t => {
    const source = twoRecords()
    source.offsets = [groupAt(2, 'ahead')]
    await copied(source, target, into('older'))
    source.offsets = [groupAt(1, 'ahead')]
    const setGroups = target.setGroups.bind(target)
    t.mock.method(target, 'setGroups', (update =>
      setGroups({ ...update, isExact: false })) as typeof setGroups)
    // An obstacle that lasts spares the test the wait for a quiet source.
    source.offsets.push({ ...groupAt(1, 'busy'), hasMembers: true })
    await assert.rejects(
      copied(source, target, finishing('older')),
      /no topic is opened: .*group ahead is at 1 in older-0 at the source, and at 2 at the target/,
    )
  })

  test('--finish: fails if the source is written while the topics are opened', async t => {
    const source = twoRecords()
    const promote = target.promote.bind(target)
    t.mock.method(target, 'promote', (name: string) => promote(name).then(() => void source.add(['late'])))
    await assert.rejects(
      copied(source, target, finishing('late')),
      /the topics are open, but .*t-0 ends at offset 3 at the source, and at 2 in the copy/,
    )
  })

  test('--follow: says that another command copies too, and does not count its records', async () => {
    const source = twoRecords()
    const notes: string[] = []
    const options = { ...into('twice'), groups: null }
    const following = newCopy(source, target, { ...options, tell: note => notes.push(note) })
    const round = () => following.plan().then(() => following.run())
    await round()
    await copied(source.add(['c']), target, options)
    await round()
    assert.match(notes.join(), /^another dmq copy writes to twice/)
    assert.deepEqual([following.totals.records, following.faults], [2, []])
  })
})
