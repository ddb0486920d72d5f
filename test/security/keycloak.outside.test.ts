// Both flows of single sign-on at a real Keycloak, in Chromium.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import { type Run, spawnDmq } from '../harness/cli.ts'
import { launch, Visit } from '../harness/console/browser.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { PASSWORD, SECRET, startKeycloak } from './keycloak.ts'

let keycloak: Awaited<ReturnType<typeof startKeycloak>>
let cluster: SecureCluster
let browser: Browser
let root: string
let usualArgs: readonly string[]

before(async () => {
  cluster = await SecureCluster.prepare(1, 0)
  root = `https://localhost:${cluster.nodes.metadata[0]!.entry.port}`
  keycloak = await startKeycloak([`${root}/console/`])
  await cluster.startSecure(
    [],
    [
      `--oidc-issuer=${keycloak.issuer}`,
      '--oidc-client-id=dmq',
      '--oidc-user-claim=preferred_username',
      '--oidc-require-role',
      '--oidc-allowed-domains=example.org',
      '--sasl-oauthbearer-group-roles=/platform=admin,"/Sales, EMEA"=viewer',
    ],
  )
  usualArgs = cluster.nodes.metadata[0]!.ownArgs
  browser = await launch()
})
after(async () => {
  await browser?.close()
  await keycloak?.server.end('SIGKILL')
  await cluster[Symbol.asyncDispose]()
})

async function restartWith(secret: string, ...args: string[]): Promise<void> {
  const node = cluster.nodes.metadata[0]!
  await node.end('SIGTERM')
  node.ownArgs = [...usualArgs, ...args]
  node.env = { ...node.env, DMQ_OIDC_CLIENT_SECRET: secret }
  node.start()
  await until('the node is ready', async () => (await fetch(`${node.url}/health/ready`)).ok)
}

async function signIn(page: Page, name: string): Promise<void> {
  await page.locator('#username').fill(name)
  await page.locator('#password').fill(PASSWORD)
  await page.locator('#kc-login').click()
}

async function inConsole(name: string): Promise<Visit> {
  const visit = await Visit.open(browser, root, 'topics')
  await visit.press(/^Continue with 127\.0\.0\.1/)
  await signIn(visit.page, name)
  return visit
}

function startLogin() {
  const args = ['login', '--sso', '--print-token', '-b', root, '--ca-file', cluster.certificates.caFile]
  return spawnDmq(args, { DMQ_LOGIN_FILE: '/nonexistent' })
}

async function inTerminal(name: string, button: 'Yes' | 'No' = 'Yes'): Promise<Run> {
  const login = startLogin()
  const said = `${await once(login.stderr!, 'data')}`
  const url = /open (\S+) and confirm the code/.exec(said)?.[1]
  assert.ok(url !== undefined, said)
  await using context = await browser.newContext()
  const page = await context.newPage()
  page.setDefaultTimeout(0)
  await page.goto(url)
  await signIn(page, name)
  await page.getByRole('button', { name: button }).click()
  return await login.ended
}

async function callerAfter({ code, out, err }: Run): Promise<[string, string[]]> {
  assert.equal(code, 0, err)
  const { body } = await cluster.ask(
    cluster.nodes.metadata[0]!,
    'GET',
    `${METADATA}/security/login`,
    undefined,
    {
      headers: { authorization: `Bearer ${out.trim()}` },
    },
  )
  return [body.principal, body.roles]
}

test("a wrong secret: both flows show Keycloak's words, and what DMQ has sent", async () => {
  await restartWith('wrong')
  const refusal =
    /Invalid client or Invalid client credentials. DMQ has sent the client id "dmq" with its secret/
  assert.match((await startLogin().ended).err, refusal)
  await using visit = await inConsole('ada')
  await visit.sees(refusal)
})

test('one confidential client that requires PKCE', async t => {
  await restartWith(SECRET)

  await t.test('console: a person gets the role of its group', async () => {
    await using visit = await inConsole('ada')
    await visit.page.waitForURL(`${root}/console/#/topics`)
    const caller = () =>
      visit.page.evaluate<any>(`fetch('${METADATA}/security/login').then(one => one.json())`)
    const { roles } = await until('she is logged in', async () => {
      const found = await caller()
      return found.principal === 'User:ada' && found
    })
    assert.deepEqual(roles, ['admin'])
  })

  await t.test('console: a person without a role sees which groups have arrived', async () => {
    await using visit = await inConsole('cy')
    await visit.sees(/cy has no role.*The issuer has sent groups: "\/chess"/)
  })

  await t.test('terminal: a person gets the role of a group with a comma', async () => {
    assert.deepEqual(await callerAfter(await inTerminal('bob')), ['User:bob', ['viewer']])
  })

  await t.test('terminal: a person of another domain is refused, and so is one who says no', async () => {
    assert.match((await inTerminal('di')).err, /the address is di@other.test; expected example.org/)
    assert.match((await inTerminal('ada', 'No')).err, /the issuer refuses: access_denied/)
  })
})

test('a public client for terminals', async () => {
  await restartWith('wrong', '--oidc-device-client-id=dmq-terminal')
  assert.deepEqual(await callerAfter(await inTerminal('ada')), ['User:ada', ['admin']])
})
