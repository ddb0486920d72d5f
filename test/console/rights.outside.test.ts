import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser, Route } from 'playwright-core'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

describe('the console of a secure cluster', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: SecureCluster
  let url: string
  let viewer: SecureCluster['admin']
  const open = (place: string) => Visit.open(browser, url, place)
  /** Sends a request from the page, with its cookie. */
  const send = (visit: Visit, method: string, path: string) =>
    visit.page.evaluate<string>(
      `fetch('${METADATA}${path}', { method: '${method}', headers: { prefer: 'forward' } }).then(async answer => answer.status + ' ' + await answer.text())`,
    )

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), SecureCluster.start(2, 1)])
    const { controllerId } = (await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/controller`))
      .body
    url = cluster.nodes.metadata.find(({ entry }) => entry.id !== controllerId)!.url.replace('http', 'https')
    await cluster.topic('salaries')
    await cluster.topic('public')
    viewer = await cluster.user('viewer', {}, { roles: ['viewer'] })
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('a wrong password is refused slowly, and the right one gives a cookie that no script reads', async () => {
    await using visit = await Visit.open(browser, url.replace('https', 'http'), 'topics/salaries')
    await visit.sees(/Log in to DMQ/)
    assert.match(visit.page.url(), /^https:/)
    await visit.fill({ User: 'admin', Password: 'a wrong guess' })
    const began = performance.now()
    await visit.press('Log in')
    await visit.sees(/the user or the password is wrong/)
    assert.ok(performance.now() - began >= 400)
    await visit.isAccessible()

    await visit.logIn(cluster.admin)
    const [{ httpOnly, secure, sameSite, path }] = (await visit.page.context().cookies()) as [any]
    assert.deepEqual(
      { httpOnly, secure, sameSite, path },
      { httpOnly: true, secure: true, sameSite: 'Strict', path: METADATA },
    )
    await visit.press('Write a record')
    await visit.fill({ Value: 'a secret sum' })
    await visit.press('Write')
    await visit.sees(/at offset 0/)
  })

  test('a viewer gets no value and no button, and the API refuses all the same', async () => {
    await using visit = await open('topics/salaries?filter=secret&record=0:0')
    const answers: Promise<string>[] = []
    visit.page.on('requestfinished', asked =>
      answers.push(
        asked
          .response()
          .then(answer => answer!.text())
          .catch(() => ''),
      ),
    )
    await visit.logIn(viewer)
    await visit.sees(/You lack the permission to read these records/)
    const pages = {
      'topics/salaries/partitions': /Last write/,
      'topics/salaries/settings': /retention/,
      topics: /Show internal[\s\S]*salaries/,
      brokers: /online/,
      'brokers/101': /Kafka clients/,
      access: /admin/,
    }
    for (const [place, text] of Object.entries(pages)) {
      await visit.go(place)
      await visit.sees(text, 'main')
      assert.deepEqual(
        await visit.page.locator('main button').allInnerTexts(),
        place === 'brokers/101' ? ['What if it is lost'] : [],
        place,
      )
    }
    for (const query of ['', '?filter=secret', '?newestFirst=true', '?live=true'])
      assert.match(await send(visit, 'GET', `/records/salaries${query}`), /^403 .*TOPIC_AUTHORIZATION_FAILED/)
    assert.match(await send(visit, 'DELETE', '/topics/salaries'), /^403/)
    assert.match(await send(visit, 'DELETE', '/records/salaries?before=latest'), /^403/)
    assert.match(await send(visit, 'POST', '/brokers/101/drain'), /^403/)
    assert.doesNotMatch((await Promise.all(answers)).join(), /secret sum/)
  })

  test('the audit page tells an administrator who was refused a topic, as text, and a viewer nothing', async () => {
    const name = '<b>eve'
    const user = await cluster.user(name)
    await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/records/salaries`, undefined, { user })
    await using admin = await open('audit')
    await admin.logIn(cluster.admin)
    await admin.rows('Audit events')
    await admin.fill({ User: name, Topic: 'salaries' })
    await until('the event is stored', async () => {
      await admin.press('Search')
      await admin.sees(/No event matches|refused READ/, 'main')
      return /refused READ/.test(await admin.page.locator('main').innerText())
    })
    const [[, who, , , what]] = (await admin.rows('Audit events', rows => rows.length === 1)) as [string[]]
    assert.equal(who, 'User:<b>eve')
    assert.match(what!, /^refused READ topic salaries/)
    await admin.isAccessible()

    await using other = await open('audit')
    await other.logIn(viewer)
    await other.sees(/You lack the permission to read the audit log/)
  })

  test('an administrator makes a user, who sees what its rights allow, as they come and go', async () => {
    await using admin = await open('access')
    await admin.logIn(cluster.admin)
    await admin.press('Create user')
    await admin.fill({ Name: 'zoë', 'Reads the topics': 'public' })
    await admin.press('Create')
    await admin.sees(/shown only now/)
    const password = await admin.copied('Copy secret')
    await admin.press('Close')
    await admin.isAccessible()

    await using user = await open('')
    await user.logIn({ username: 'zoë', password })
    await user.rows('Topics', rows => rows.map(([name]) => name).join() === 'public')
    assert.deepEqual(await user.page.locator('header nav a').allInnerTexts(), [
      'Topics',
      'Groups',
      'Queues',
      'Schemas',
    ])

    await admin.press('Add ACL')
    await admin.fill({ Principal: 'zoë', Name: 'sal*' })
    await admin.sees(/dmq acl add 'User:zoë' --topic 'sal\*' --operation read/)
    await admin.press('Add')
    await user.sees(/salaries/)
    await user.go('topics/salaries?live=true')
    await user.sees(/a secret sum/)
    await admin.go('access?tab=acls')
    await admin.rows('ACLs')
    await admin.isAccessible()
    await admin.press(/^Remove .* topic sal\*/)
    await admin.sees(/dmq acl remove/)
    await admin.press('Remove')
    await user.sees(/no topic of this name, or you may not see it/)

    await admin.go('access')
    await admin.press('Roles of zoë')
    await admin.sees(/no role/)
    await admin.press('Grant')
    await user.sees(/Quorum/, 'header')
    await admin.press('Delete zoë')
    await admin.fill({ 'Type ': 'zoë' })
    await admin.press('Delete')
    await user.sees(/Log in to DMQ/)
  })

  test('a logout ends the streams of all tabs, and so does the end of a login', async () => {
    await using visit = await open('')
    await visit.logIn(cluster.admin)
    const [cookie] = await visit.page.context().cookies()
    const other = await visit.page.context().newPage()
    await other.goto(`${url}/console/#/topics/salaries?live=true`)
    await other.getByText('a secret sum').waitFor()
    await visit.press(/Log out/)
    await other.getByText('Log in to DMQ').waitFor()
    assert.doesNotMatch(await other.content(), /secret sum/)
    await other.close()
    const [node] = cluster.nodes.metadata
    await cluster.known()
    assert.equal(
      (
        await cluster.ask(node!, 'GET', `${METADATA}/overview`, undefined, {
          headers: { cookie: `${cookie!.name}=${cookie!.value}` },
        })
      ).status,
      401,
    )

    // The cookie would outlive this token.
    const { token } = (
      await cluster.ask(
        node!,
        'POST',
        `${METADATA}/security/login`,
        { lifetimeMs: 8_000 },
        { user: viewer, headers: { prefer: 'forward' } },
      )
    ).body
    await visit.page.context().addCookies([{ ...cookie!, value: token }])
    await until(
      'it is in, or the token is over',
      async () =>
        /Log out/.test(await visit.page.content()) || /^401/.test(await send(visit, 'GET', '/overview')),
    )
    await visit.sees(/Log in to DMQ/)
  })

  test('without a quorum, an administrator still gets in, and another gets out', async () => {
    await using earlier = await open('')
    await earlier.logIn(cluster.admin)
    await cluster.nodes.metadata.find(node => !url.endsWith(`:${node.entry.port}`))!.end('SIGKILL')
    await using visit = await open('')
    // The refusal of a check from before the login comes after it.
    await visit.sees(/Log in to DMQ/)
    const { promise: held, resolve } = Promise.withResolvers<Route>()
    await visit.page.route('**/security/rights', resolve, { times: 1 })
    await held
    await visit.logIn(cluster.admin)
    await (await held).fulfill({ status: 401, json: { error: { code: 'UNAUTHENTICATED', message: 'late' } } })
    await visit.go('quorum')
    await visit.sees(/own view/)
    await visit.go('')
    await visit.sees(/^Nothing can be changed/, 'h1')
    await earlier.press(/Log out/)
    await earlier.sees(/Log in to DMQ/)
    assert.deepEqual(await earlier.page.context().cookies(), [])
  })
})
