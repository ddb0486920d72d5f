import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import { settingsPermission } from '../../src/shared/protocol/rest/subject-rights.ts'
import { startCluster } from '../../src/testing/index.ts'
import { until } from '../harness/until.ts'
import { framed, order, registriesOf, registryAt } from './registry-client.ts'

test('subjects follow the rights on their topics, at storage nodes and through metadata nodes', async () => {
  const users = {
    admin: { roles: ['admin'] as const },
    shop: { produce: ['orders', 'Shared'] },
    reader: { consume: ['orders'] },
    bank: { produce: ['hidden'], consume: ['Shared'] },
  }
  await using cluster = await startCluster({ security: { users }, topics: { orders: 1 } })
  const login = (name: string) => ({ authorization: `Basic ${btoa(`${name}:${name}-secret`)}` })
  const { url: storage } = (await registriesOf(cluster, login('admin'))).get(1)!

  for (const url of [storage, cluster.schemaRegistryUrl]) {
    const [admin, shop, reader, bank] = Object.keys(users).map(name => registryAt(url, login(name))) as any[]
    await registryAt(url).refused(40101, 'GET', '/subjects')
    const shared = await shop.register('Shared', { type: 'fixed', name: 'Money', size: 1 })
    const references = [{ name: 'Money', subject: 'Shared', version: 1 }]
    const open = await shop.register('orders-value', order())
    const secret = await bank.register('hidden-value', order({ name: 'sum', type: 'Money' }), { references })
    await bank.register('hidden-key', order())

    assert.deepEqual(await reader.get('/subjects'), ['orders-value'])
    assert.deepEqual(await reader.get('/schemas'), [open])
    assert.deepEqual(await shop.get('/schemas'), [shared, open])
    assert.deepEqual(await reader.get(`/schemas/ids/${open.id}/subjects`), ['orders-value'])
    assert.equal((await reader.get(`/schemas/ids/${open.id}?subject=hidden-key`)).subject, 'orders-value')
    assert.deepEqual(await shop.get('/subjects/Shared/versions/1/referencedby'), [])
    assert.equal((await reader.ok('POST', '/subjects/orders-value', reader.bodyOf(order()))).id, open.id)
    for (const path of [
      `/schemas/ids/${secret.id}`,
      `/schemas/guids/${secret.guid}`,
      `/schemas/guids/${secret.guid}/ids`,
      '/subjects/hidden-value/metadata',
      '/subjects/hidden-value/versions',
      '/subjects/:.::.:hidden-value/versions/1',
      '/config/hidden-value',
      '/subjects/Shared/versions/1',
    ])
      await reader.refused(40301, 'GET', path)
    const peeking = reader.bodyOf('"Order"', {
      references: [{ name: 'Order', subject: 'hidden-value', version: 1 }],
    })
    await reader.refused(40301, 'POST', '/compatibility/subjects/orders-value/versions', peeking)
    await shop.refused(40301, 'POST', '/subjects/orders-key/versions', peeking)

    await reader.refused(40301, 'POST', '/subjects/orders-value/versions', reader.bodyOf(order()))
    await bank.refused(40301, 'POST', '/subjects/Shared/versions', { schema: '"int"' })
    await shop.refused(40301, 'POST', '/subjects/orders-key/versions', { schema: '"int"', id: 99 })
    await shop.refused(40301, 'POST', '/subjects/orders-value/versions?force=True', { schema: '"int"' })
    await shop.refused(40301, 'DELETE', '/subjects/orders-value')
    for (const path of ['/config', '/config/orders-value', '/mode', '/config/:.:', '/mode/:.:'])
      await shop.refused(40301, 'PUT', path, { compatibility: 'NONE', mode: 'READONLY' })
    await admin.ok('PUT', '/config/orders-value', { compatibility: 'FULL' })

    await cluster.produce('orders', { key: framed(open.id), value: framed(secret.id) })
    const line = await (
      await fetch(`${storage}/api/v1/storage/records/orders?decode=true&limit=1`, {
        headers: login('reader'),
      })
    ).text()
    assert.match(line, new RegExp(`"subject":"orders-value".*"error":"you may not read schema ${secret.id}"`))
    assert.doesNotMatch(line, /hidden/)
  }

  const changes = await until('the audit log has the changes', async () => {
    const events = (await cluster.records('__dmq_audit').catch(() => [])).map(({ value }) =>
      JSON.parse(value!),
    )
    const made = events.filter(({ action }) => /^(PUT \/config|POST \/subjects)/.test(action))
    return made.some(({ action }) => action.startsWith('PUT')) && made
  })
  assert.deepEqual(
    [
      ...new Set(
        changes.map(({ principal, action, resourceName }) => `${principal} ${action} ${resourceName}`),
      ),
    ].sort(),
    [
      'User:admin PUT /config/:subject orders',
      'User:bank POST /subjects/:subject/versions hidden',
      'User:shop POST /subjects/:subject/versions Shared',
      'User:shop POST /subjects/:subject/versions orders',
    ],
  )
})

test("the settings of the default context need the right on the cluster, as the registry's do", () => {
  assert.deepEqual(settingsPermission(':.:'), onCluster('ALTER_CONFIGS'))
  assert.deepEqual(settingsPermission(':.::.:'), onCluster('ALTER_CONFIGS'))
  assert.deepEqual(settingsPermission(':.:orders-value'), onTopic('ALTER_CONFIGS', 'orders'))
})
