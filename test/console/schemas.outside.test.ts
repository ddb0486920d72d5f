import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { framed, optional, order, registryAt } from '../schemas/registry-client.ts'

const MARKUP = '<img src=x onerror=alert(1)>'

describe('the console shows schemas, and records by them', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster

  async function open(place: string): Promise<Visit> {
    const visit = await Visit.open(browser, cluster.restUrl, place)
    await visit.logIn(cluster.sasl('shop'))
    return visit
  }

  before(async () => {
    const users = { shop: { produce: ['orders'], consume: ['orders'] }, bank: { produce: ['hidden'] } }
    ;[browser, cluster] = await Promise.all([
      launch(),
      startCluster({ security: { users }, topics: { orders: 1 } }),
    ])
    const as = (name: string) =>
      registryAt(cluster.schemaRegistryUrl, { authorization: `Basic ${btoa(`${name}:${name}-secret`)}` })
    const { id } = await as('shop').register('orders-value', order())
    await as('shop').register('orders-value', { ...order(optional('note')), doc: MARKUP })
    await as('bank').register('hidden-value', '"int"')
    await cluster.produce('orders', { value: framed(id, 7) }, { value: framed(id, 8) }, { value: framed(99) })
  })
  after(() => Promise.all([browser?.close(), cluster?.stop()]))

  test('records are decoded and searched, and lead to their schema', async () => {
    await using visit = await open('topics/orders')
    const values = async (count: number) =>
      (await visit.rows('Records', rows => rows.length === count)).map(row => row[4]!.trim())
    assert.deepEqual((await values(3)).slice(1), ['{"id":8}', '{"id":7}'])
    await visit.go('topics/orders?record=0:2')
    await visit.sees(/Not decoded: the registry has no schema 99/, 'dialog')
    await visit.go('topics/orders?where=id+%3D+7')
    assert.deepEqual(await values(1), ['{"id":7}'])
    await visit.sees(/This leaves out records that cannot be decoded.*dmq consume orders .*--decode/s)
    assert.doesNotMatch(await visit.page.locator('main').innerText(), /that is all/)
    await visit.page.locator('.records [data-row]').click()
    await visit.sees(/Schema 1: orders-value, version 1\s+{\s+"id": 7\s+}/, 'dialog')
    await visit.page.getByRole('link', { name: 'orders-value, version 1' }).click()
    await visit.sees(/dmq schema get orders-value 1/)
  })

  test('a user sees its subjects, and what a version has changed', async () => {
    await using visit = await open('schemas')
    assert.deepEqual(await visit.rows('Subjects', rows => rows.length > 0), [
      ['orders-value', 'Avro', '2', '2'],
    ])
    await visit.isAccessible()
    await visit.page.getByRole('link', { name: 'orders-value' }).click()
    await visit.sees(/\+ +"name": "note"/, 'pre')
    await visit.sees(/BACKWARD/)
    assert.ok((await visit.page.locator('ins').allTextContents()).some(line => line.includes(MARKUP)))
    assert.equal(await visit.page.locator('main img, del').count(), 0)
    await visit.isAccessible()

    await visit.choose('Version', '1')
    await visit.choose('Compared with', '2')
    await visit.sees(/- +"name": "note"/, 'pre')
    await visit.go('schemas/hidden-value')
    await visit.sees(/TOPIC_AUTHORIZATION_FAILED/)
  })

  test('the list takes up a new version, and one that is not there shows no other', async () => {
    await using visit = await open('schemas')
    await visit.records('Subjects', ([one]) => one!['Latest version'] === '2')
    const registry = registryAt(cluster.schemaRegistryUrl, {
      authorization: `Basic ${btoa('shop:shop-secret')}`,
    })
    await registry.register('orders-value', order(optional('note'), optional('more')))
    await visit.records('Subjects', ([one]) => one!['Latest version'] === '3')
    await visit.go('schemas/orders-value')
    await visit.sees(/more/, '.schema')
    await visit.go('schemas/orders-value?version=9')
    await visit.sees(/9/, '.problem')
    assert.equal(await visit.page.locator('.schema').count(), 0)
  })
})
