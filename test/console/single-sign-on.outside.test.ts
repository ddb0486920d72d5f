import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import * as apis from '../harness/kafka/apis.ts'
import { main } from '../harness/program.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import { CLIENT_SECRET, CLUSTER_CLIENT, startIssuer } from '../security/issuer.ts'

describe('single sign-on, with a real issuer', unlessInstalled(CHROMIUM), () => {
  let issuer: Awaited<ReturnType<typeof startIssuer>>
  let cluster: SecureCluster
  let browser: Browser
  let roots: string[]

  before(async () => {
    cluster = await SecureCluster.prepare(2, 1)
    roots = cluster.nodes.metadata.map(({ entry }) => `https://localhost:${entry.port}`)
    const groups = {
      ada: ['platform'],
      bob: ['analysts', 'admin'],
      carol: ['analysts'],
      job: ['analysts'],
      admin: ['analysts'],
    }
    issuer = await startIssuer(['job', 'admin'], { groups, consoles: roots.map(root => `${root}/console/`) })
    const all = [...issuer.args, '--sasl-oauthbearer-group-roles', 'platform=admin,analysts=viewer']
    const signOn = ['--oidc-issuer', issuer.url, '--oidc-client-id', CLUSTER_CLIENT]
    for (const node of cluster.nodes.metadata) node.env = { DMQ_OIDC_CLIENT_SECRET: CLIENT_SECRET }
    await cluster.startSecure(all, [...all, ...signOn])
    await cluster.topic('orders')
    browser = await launch()
  })
  after(async () => {
    await browser.close()
    issuer.close()
    await cluster[Symbol.asyncDispose]()
  })

  async function signIn(page: Page, name: string): Promise<void> {
    await page.getByLabel('Name').fill(name)
    await page.getByRole('button', { name: 'Sign in' }).click()
  }
  async function signedOn(name: string, root = roots[0]!): Promise<Visit> {
    const visit = await Visit.open(browser, root, 'topics')
    await visit.press(/^Continue with 127\.0\.0\.1/)
    await signIn(visit.page, name)
    return visit
  }
  const callerOf = ({ page }: Visit) =>
    page.evaluate<any>(`fetch('${METADATA}/security/login').then(answer => answer.json())`)

  test('console: a person comes back to the same page with the roles of its groups, at the controller and at another node', async () => {
    for (const [i, [name, role]] of Object.entries({ ada: 'admin', bob: 'viewer' }).entries()) {
      await using visit = await signedOn(name, roots[i])
      await visit.page.getByRole('link', { name: 'orders' }).waitFor()
      assert.equal(visit.page.url(), `${roots[i]}/console/#/topics`)
      const { principal, roles } = await callerOf(visit)
      assert.deepEqual([principal, roles], [`User:${name}`, [role]])
    }
  })

  test('console: disabling a person ends its login, and refuses the next', async () => {
    await using visit = await signedOn('carol')
    await until(
      'she is logged in',
      async () => (await callerOf(visit).catch(() => ({}))).principal === 'User:carol',
    )
    await cluster.change('PATCH', '/security/revocations', { add: [{ type: 'disabledUser', id: 'carol' }] })
    assert.equal((await callerOf(visit)).error.code, 'UNAUTHENTICATED')
    await using again = await signedOn('carol')
    await again.page.getByText('the user carol is disabled').waitFor()
  })

  test("console: the issuer's admin is not the cluster's, an account that no rule names is refused, and a refusal of the issuer is shown", async () => {
    for (const [name, said] of [
      ['admin', /has a password of its own/],
      ['nobody', /has no role/],
      ['', /the issuer refuses: access_denied/],
    ] as const) {
      await using visit = await signedOn(name)
      await visit.page.getByText(said).waitFor()
    }
  })

  test('a code is worth nothing in another tab, with another verifier, or a second time', async () => {
    const node = cluster.nodes.metadata[0]!
    const post = (path: string, body: object) =>
      cluster.ask(node, 'POST', `${METADATA}/security/sso/${path}`, body, { headers: { prefer: 'forward' } })
    const begin = async () => (await post('browser', { redirectUri: `${roots[0]}/console/` })).body
    const [{ url, ...checks }, other] = [await begin(), await begin()]
    await using visit = await Visit.open(browser, roots[0]!)
    await visit.page.goto(url)
    const returning = visit.page.waitForRequest(/\/console\/\?code=/)
    await signIn(visit.page, 'ada')
    const responseUrl = (await returning).url()
    await visit.page.getByText('This tab has not begun that login').waitFor()

    const statuses: number[] = []
    const forged = responseUrl.replace(/iss=[^&]*/, 'iss=https://other.example')
    for (const change of [
      { state: other.state },
      { codeVerifier: other.codeVerifier },
      { responseUrl: forged },
      {},
      {},
    ])
      statuses.push((await post('browser/token', { ...checks, responseUrl, ...change })).status)
    assert.deepEqual(statuses, [401, 401, 401, 201, 401])
  })

  test('dmq login --sso: the person confirms a code in a browser, and later commands have its roles', async () => {
    const env = {
      ...process.env,
      DMQ_LOGIN_FILE: join(cluster.nodes.home, 'login.json'),
      DMQ_TOKEN: 'dmq.expired',
    }
    const login = spawn(
      process.execPath,
      [main, 'login', '--sso', '-b', roots.join(), '--ca-file', cluster.certificates.caFile],
      { env },
    )
    endWithUs(login)
    const ended = once(login, 'exit')
    const [, url] = /open (\S+) and confirm the code/.exec(`${await once(login.stderr, 'data')}`)!
    const page = await browser.newPage()
    await page.goto(url!)
    await page.getByRole('button', { name: 'Continue' }).click()
    await signIn(page, 'bob')
    assert.deepEqual(await ended, [0, null])
    await page.close()
    await cluster.known()
    assert.match((await cluster.dmq(['login'])).out, /User:bob, by token, with the roles viewer/)
    assert.match((await cluster.dmq(['topic', 'delete', 'orders'])).err, /User:bob lacks the right DELETE/)
  })

  test("an issuer's token has the roles of its groups over REST and over Kafka's protocol, and never stands for admin", async () => {
    const asker = async (client: string, audience?: string) => ({
      headers: { authorization: `Bearer ${await issuer.tokenOf(client, audience)}` },
    })
    const status = async (method: string, path: string, who: object, body?: object) =>
      (await cluster.ask(cluster.nodes.metadata[0]!, method, METADATA + path, body, who)).status
    const job = await asker('job')
    assert.deepEqual(
      [
        await status('GET', '/topics/orders', job),
        await status('DELETE', '/topics/orders', job),
        await status('POST', '/security/login', job, {}),
      ],
      [200, 403, 401],
    )
    assert.deepEqual(
      [
        await status('GET', '/topics', await asker('admin')),
        await status('GET', '/topics', await asker('job', 'urn:other')),
      ],
      [401, 401],
    )

    const client = await cluster.connect({
      mechanism: 'OAUTHBEARER',
      username: 'job',
      password: await issuer.tokenOf('job'),
    })
    const { topics } = await client
      .ask(apis.metadata, 12, { topics: [{ name: 'orders' }] } as never)
      .finally(() => client.close())
    assert.equal(topics[0]!.errorCode, 0)
  })

  test("while the issuer is away, the refusal says so, and a node's files still get in", async () => {
    issuer.close()
    const begun = await cluster.ask(
      cluster.nodes.metadata[0]!,
      'POST',
      `${METADATA}/security/sso/device`,
      {},
      {},
    )
    assert.equal(begun.body.error.code, 'ISSUER_UNAVAILABLE')
    const { code, err } = await cluster.dmq([
      'user',
      'list',
      '--tls-dir',
      cluster.tlsDirOf(cluster.nodes.metadata[0]!),
    ])
    assert.equal(code, 0, err)
  })
})
