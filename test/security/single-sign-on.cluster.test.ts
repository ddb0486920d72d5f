// Who may log in at an issuer, and what the node tells of it. The flows themselves: test/console/single-sign-on.outside.test.ts.

import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { startConnectProxy } from '../harness/connect-proxy.ts'
import { METADATA, pemIn, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { OddIssuer } from './odd-issuer.ts'

const PLATFORM = 'CN=Platform,OU=Groups,DC=example'

describe('single sign-on behind proxies, for people of one domain with a role', () => {
  let cluster: SecureCluster
  let issuer: OddIssuer
  let proxy: Awaited<ReturnType<typeof startConnectProxy>>

  before(async () => {
    cluster = await SecureCluster.prepare(1, 0)
    const holder = { name: 'issuer', hosts: ['issuer.test'], nodes: [] }
    issuer = await OddIssuer.start(pemIn(await cluster.certificates.addNodes(holder, 1, false)))
    proxy = await startConnectProxy()
    cluster.nodes.metadata[0]!.env = {
      https_proxy: proxy.url,
      no_proxy: 'other.test',
      DMQ_OIDC_CLIENT_SECRET: 'secret',
      NODE_EXTRA_CA_CERTS: cluster.certificates.caFile,
    }
    await cluster.startSecure(
      [],
      [
        `--oidc-issuer=${issuer.url}`,
        '--oidc-client-id=dmq',
        '--oidc-require-role',
        '--oidc-allowed-domains=example.org',
        `--sasl-oauthbearer-group-roles=${PLATFORM}=admin,analysts=viewer`,
        `--sasl-oauthbearer-jwks-endpoint-url=${issuer.url}/keys`,
        `--sasl-oauthbearer-expected-issuer=${issuer.url}`,
        '--sasl-oauthbearer-expected-audience=api',
        '--trusted-proxies=127.0.0.1,::1',
      ],
    )
  })
  after(async () => {
    await cluster[Symbol.asyncDispose]()
    for (const server of [issuer, proxy]) server[Symbol.dispose]()
  })

  const ask = (method: string, path: string, body?: object, headers = {}) =>
    cluster.ask(cluster.nodes.metadata[0]!, method, `${METADATA}/security/${path}`, body, {
      headers: { 'x-forwarded-for': '10.9.9.9, 192.0.2.7', ...headers },
    })
  const rolesOf = async (token: string): Promise<string[]> =>
    (await ask('GET', 'login', undefined, { authorization: `Bearer ${token}` })).body.roles
  /** Resolves with the person's roles, or with why it is refused. */
  async function logIn(sub: string, claims: object): Promise<string[] | string> {
    issuer.claims = { sub, email: `${sub}@example.org`, email_verified: true, ...claims }
    const begun = await ask('POST', 'sso/device', {})
    assert.equal(begun.status, 200, begun.text)
    const { deviceCode } = begun.body
    const { status, body } = await ask('POST', 'sso/device/token', { deviceCode })
    return status === 201 ? rolesOf(body.token) : body.error.message
  }
  const logged = (event: string, text: string) =>
    until(`${event} with ${text}`, async () =>
      cluster.nodes.metadata[0]!.logged(event).find(line => JSON.stringify(line).includes(text)),
    )

  test("an LDAP name gives its role, and the log has the person's groups and its address before the proxy", async () => {
    assert.deepEqual(await logIn('ada', { groups: [PLATFORM, 'chess'] }), ['admin'])
    const line = await logged('audit.login', 'User:ada')
    assert.equal(line.address, '192.0.2.7')
    assert.ok(Object.values(line).some(text => `${text}`.endsWith(`admin; groups: "${PLATFORM}", "chess"`)))
    assert.deepEqual(new Set(proxy.targets), new Set([new URL(issuer.url).host]))
  })

  test('a person without a role, of another domain, or with too many groups is told why, and becomes no user', async () => {
    assert.match(
      `${await logIn('bob', { groups: ['DC=example'] })}`,
      /^bob has no role.*The issuer has sent groups: "DC=example"$/,
    )
    const elsewhere = { groups: ['analysts'], email: 'bob@other.test' }
    assert.match(`${await logIn('bob', elsewhere)}`, /the address is bob@other.test; expected example.org/)
    assert.match(
      `${await logIn('bob', { _claim_names: { groups: 'src1' } })}`,
      /has left out the claim groups/,
    )
    const { status } = await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/security/users/bob`)
    assert.equal(status, 404)
  })

  test('a role that was granted in DMQ will do', async () => {
    await cluster.change('POST', '/security/users', { name: 'cy', secret: false, roles: ['viewer'] })
    assert.deepEqual(await logIn('cy', { groups: [] }), ['viewer'])
  })

  test('an access token is checked with keys that came through the proxy; without its groups it gets a warning', async () => {
    assert.deepEqual(await rolesOf(await issuer.token({ sub: 'job', aud: 'api', groups: ['analysts'] })), [
      'viewer',
    ])
    assert.deepEqual(await rolesOf(await issuer.token({ sub: 'big', aud: 'api', hasgroups: true })), [])
    await logged('security.groups', 'the token of big gives no roles')
  })
})
