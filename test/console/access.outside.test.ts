import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

type Login = SecureCluster['admin']

describe('an administrator gives teams their queues', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: SecureCluster
  let served: SecureCluster['nodes']['metadata'][number]
  let admin: Visit
  let team: Login
  async function openAs(user: Login, place: string): Promise<Visit> {
    const visit = await Visit.open(browser, served.url.replace('http', 'https'), place)
    await visit.logIn(user)
    return visit
  }
  async function ask(method: string, path: string, body?: unknown, user = cluster.admin) {
    return cluster.ask(served, method, `${METADATA}${path}`, body, { user, headers: { prefer: 'forward' } })
  }
  async function create(username: string, uses: Record<string, string>): Promise<Login> {
    await admin.go('access')
    await admin.press('Create user')
    await admin.fill({ Name: username, ...uses })
    await admin.press('Create')
    await admin.sees(/shown only now/)
    const password = await admin.copied('Copy secret')
    await admin.press('Close')
    return { ...cluster.admin, username, password }
  }
  const buttonsOf = async (visit: Visit) =>
    new Set(await visit.page.locator('main button:visible:not([aria-label^=Copy])').allInnerTexts())

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), SecureCluster.start(3, 1)])
    const { controllerId } = (await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/controller`))
      .body
    served = cluster.nodes.metadata.find(({ entry }) => entry.id !== controllerId)!
    await cluster.topic('orders')
    assert.equal((await ask('POST', '/queues', { name: 'mails', topic: 'orders' })).status, 201)
    admin = await openAs(cluster.admin, 'topics/orders')
    await admin.press('Write a record')
    await admin.fill({ Value: '"hello"' })
    await admin.press('Write')
    await admin.sees(/at offset 0/)
    await admin.press('Close')
  })
  after(async () => {
    await admin?.[Symbol.asyncDispose]()
    await Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()])
  })

  test('one dialog is enough, each user has the buttons of its permissions, and a missing one is named', async () => {
    const runs = { 'Runs the jobs of the queues': 'mails' }
    team = await create('team', {
      ...runs,
      'Sends jobs to the queues': 'mails',
      'Lists, retries and removes jobs of the queues': 'mails',
    })
    await using own = await openAs(team, '')
    await own.rows('Queues', rows => rows.map(([name]) => name).join() === 'mails')
    await own.go('queues/mails?state=available')
    await own.records('Jobs', ([job]) => job!.Data === '"hello"')
    // That button waits for the counts, which come apart from the list.
    await own.sees(/Remove all/)
    assert.deepEqual(await buttonsOf(own), new Set(['Search', 'Remove all', 'Remove']))
    await own.go('queues/mails/subscription')
    await own.rows('Partitions')
    assert.deepEqual(await buttonsOf(own), new Set(['Replay']))

    await using worker = await openAs(await create('worker', runs), 'queues/mails')
    await worker.sees(/you lack the permission DESCRIBE on the topic mails.scheduled/)
    assert.doesNotMatch(await worker.page.locator('main').innerText(), /has no jobs/)
    assert.deepEqual(await buttonsOf(worker), new Set(['Search']))
    await worker.go('queues/mails/subscription')
    await worker.rows('Partitions')
    assert.deepEqual(await buttonsOf(worker), new Set())

    await admin.go('queues/mails?state=available')
    await admin.rows('Jobs')
    await admin.sees(/Remove all/)
    assert.deepEqual(await buttonsOf(admin), new Set(['Limits', 'Pause', 'Search', 'Remove all', 'Remove']))
  })

  test('a mistyped user is warned of, a user has only its own ACLs, and a disabled one says so', async () => {
    await create('team2', { 'Reads the topics': 'orders' })
    await admin.press('Add ACL')
    await admin.fill({ Principal: 'taem', Name: 'orders' })
    await admin.press('Add')
    await admin.sees(/taem/, 'dialog [role=alert]')
    await admin.press('Close')
    await admin.page.getByRole('link', { name: 'team', exact: true }).click()
    assert.deepEqual(new Set((await admin.rows('ACLs')).map(([who]) => who)), new Set(['User:team']))

    assert.ok(
      (await ask('PATCH', '/security/revocations', { add: [{ type: 'disabledUser', id: 'team2' }] })).status <
        300,
    )
    await admin.go('access')
    await admin.records('Users', rows => rows.find(row => row.User === 'team2')!['Logs in by'] === 'disabled')
  })

  test('an audit entry begins with who got which permission, and is whole', async () => {
    await admin.go('audit?topic=orders&type=change')
    const cell = admin.page.locator('td.most', { hasText: /^ACL added: User:taem is allowed READ/ })
    await until('the event is stored', async () => {
      await admin.press('Read again')
      await admin.sees(/As it was/)
      return (await cell.count()) === 1
    })
    assert.ok(await cell.evaluate(one => one.scrollWidth <= one.clientWidth))
    await admin.isAccessible()
  })

  test('the only administrator gets a new secret, and is never without a good one', async () => {
    const isGood = async (user: Login) =>
      (await ask('GET', '/security/users', undefined, user)).status === 200
    await admin.go('access')
    await admin.rows('Users')
    assert.equal(await admin.page.getByRole('button', { name: /^(Delete|Roles of) admin$/ }).count(), 0)
    await admin.press('New secret for admin')
    await admin.sees(/shown only now/)
    const renewed = { ...cluster.admin, password: await admin.copied('Copy secret') }
    assert.deepEqual([await isGood(renewed), await isGood(cluster.admin)], [false, true])
    await admin.fill({ 'Type ': 'admin' })
    await admin.press('Use this secret')
    await until('only the new one is good', async () => !(await isGood(cluster.admin)) && isGood(renewed))
    await admin.rows('Users')
  })

  test('when its node is gone, a user of one queue is led to the others, wherever the page is scrolled', async () => {
    await using visit = await openAs(team, 'queues/mails')
    await visit.rows('Jobs')
    // The page reads again only after an event, and each event names the other nodes.
    await visit.page.waitForResponse(/\/queues\/-\?name=mails/)
    await served.end('SIGKILL')
    await visit.sees(/No answer for/)
    assert.equal(await visit.page.locator('.silence a').count(), 2)
    await until('the tab says so', async () => (await visit.page.title()) === 'No answer · DMQ')
    await visit.page.setViewportSize({ width: 400, height: 300 })
    await visit.page.evaluate('scrollTo(0, 1e6)')
    assert.ok((await visit.page.locator('.silence').boundingBox())!.y >= 0)
  })
})
