// Share groups are shown, explained, reset and deleted among the consumer groups.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../harness/until.ts'
import { sharedScene } from '../queues/delivery-scene.ts'
import { Member, valuesOf } from './share-group.ts'

describe('a share group among the groups', () => {
  const shared = sharedScene(1)

  test('its lag leaves out the records that it has finished behind an unfinished one', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'mails')
    await scene.send('mails', ['a', 'b', 'c'])
    await member.acknowledge('accept', (await member.take(3)).slice(1))
    await scene.send('mails', ['d'])
    await scene.create({ name: 'reports' })

    const { groups } = await scene.write('GET', '/consumer-groups')
    assert.deepEqual(
      groups.map(({ groupId, protocolType, members }: any) => [groupId, protocolType, members]),
      [['mails', 'share', 1]],
    )
    const { lag, offsets, share } = await scene.write('GET', '/consumer-groups/mails')
    const [{ start, end, available, running }] = share.partitions
    assert.deepEqual([lag, offsets[0].offset, start, end, available, running], [2, 0, 0, 4, 1, 1])
    assert.match(await scene.cluster.dmq('group', 'describe', 'mails'), /mails-0 +0 +4 +2 +1 +1 +0 +0/)
    await until('the figures have its lag', async () => {
      const figures = await scene.write('GET', '/figures/groups')
      return figures.groups.some((one: any) => one.name === 'mails' && one.lag === 2) || undefined
    })
  })

  test('it is reset and deleted only without members', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'audits')
    await scene.send('audits', ['a', 'b'])
    await member.run(2)
    assert.match(await scene.cluster.dmq('explain', 'group', 'audits'), /1 member and 0 unfinished records/)
    const refused = await scene.cluster.write('DELETE', '/consumer-groups/audits')
    assert.equal(refused.body.error.code, 'GROUP_NOT_EMPTY')

    await member.leave()
    await scene.cluster.dmq('group', 'reset-offsets', 'audits', '--to', '1', '--yes')
    const { findings } = await scene.write('GET', '/explain/group/audits')
    assert.deepEqual(
      findings.map(({ code }: any) => code),
      ['NOBODY_READS'],
    )
    const again = await Member.join(t, scene, 'audits')
    assert.deepEqual(valuesOf(await again.take(1)), ['b'])
    await again.leave()

    await scene.cluster.dmq('group', 'delete', 'audits')
    assert.equal((await scene.cluster.write('GET', '/consumer-groups/audits')).status, 404)
  })
})
