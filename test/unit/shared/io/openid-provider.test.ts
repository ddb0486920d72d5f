import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IssuerRefused } from '../../../../src/shared/io/identity-provider.ts'
import { OpenIdProvider, type OpenIdSettings } from '../../../../src/shared/io/openid-provider.ts'
import { OddIssuer } from '../../../security/odd-issuer.ts'

function flowsAt(issuer: OddIssuer, settings: Partial<OpenIdSettings> = {}) {
  const provider = new OpenIdProvider({
    issuer: issuer.url,
    client: { id: 'dmq', secret: 'secret' },
    deviceClient: null,
    scopes: 'openid groups',
    isEnough: () => true,
    ...settings,
  })
  return {
    provider,
    async inBrowser() {
      const { url, ...checks } = await provider.beginInBrowser('https://dmq.test/console/')
      return (await provider.finishInBrowser(issuer.responseTo(url), checks)).sub
    },
    async onDevice() {
      const found = await provider.pollDevice((await provider.beginOnDevice()).deviceCode)
      return typeof found === 'string' ? found : found.sub
    },
  }
}

const requestsAt = ({ seen }: OddIssuer): string[] =>
  seen.map(({ endpoint, method }) => `${endpoint} ${method}`)

test('Google: gets a client id that it need not decode, says verification_url, and has a client for devices', async () => {
  using issuer = await OddIssuer.start()
  const client = { id: '12-ab.apps.example.org', secret: 'GOCSPX-a_b' }
  const deviceClient = { id: '12-tv.apps.example.org', secret: 'GOCSPX-c_d' }
  issuer.clients = { [client.id]: client.secret, [deviceClient.id]: deviceClient.secret }
  issuer.decodesBasic = false
  issuer.urlField = 'verification_url'
  const { provider, inBrowser, onDevice } = flowsAt(issuer, { client, deviceClient })
  assert.deepEqual([await inBrowser(), await onDevice()], ['ada', 'ada'])
  assert.deepEqual(requestsAt(issuer), ['code basic', 'device post', 'poll basic'])
  assert.equal(issuer.seen[1]!.form.get('client_id'), deviceClient.id)
  assert.equal((await provider.beginOnDevice()).url, `${issuer.url}/confirm`)

  for (const [status, error, expected] of [
    [428, 'authorization_pending', 'pending'],
    [403, 'slow_down', 'slowDown'],
  ] as const) {
    issuer.habit = endpoint => endpoint === 'poll' && { status, body: { error } }
    assert.equal(await onDevice(), expected)
  }
})

test('Entra ID: the device flow works without the secret, at once with a client id of its own', async () => {
  using issuer = await OddIssuer.start()
  issuer.methods = { device: ['none'], poll: ['none'] }
  assert.equal(await flowsAt(issuer).onDevice(), 'ada')
  issuer.seen.length = 0
  assert.equal(await flowsAt(issuer, { deviceClient: { id: 'dmq', secret: null } }).onDevice(), 'ada')
  assert.deepEqual(requestsAt(issuer), ['device none', 'poll none'])
})

test('Dex: the first request of the device flow has the secret in its form, and 401 may mean pending', async () => {
  using issuer = await OddIssuer.start()
  issuer.habit = endpoint => endpoint === 'poll' && { status: 401, body: { error: 'authorization_pending' } }
  assert.equal(await flowsAt(issuer).onDevice(), 'pending')
  assert.equal(issuer.seen[0]!.form.get('client_secret'), 'secret')
})

test('PKCE in the device flow: is sent only where it is required, and another node can finish it', async () => {
  using issuer = await OddIssuer.start()
  assert.equal((await flowsAt(issuer).provider.beginOnDevice()).deviceCode, 'a~b')
  issuer.requiresPkce = true
  const { deviceCode } = await flowsAt(issuer).provider.beginOnDevice()
  assert.equal(((await flowsAt(issuer).provider.pollDevice(deviceCode)) as { sub: string }).sub, 'ada')
})

test('a client that is registered for one method works with it, whatever characters its secret has', async () => {
  for (const method of ['basic', 'post'] as const) {
    using issuer = await OddIssuer.start()
    const client = { id: 'urn:dmq', secret: 'a+b/c= %é' }
    issuer.clients = { [client.id]: client.secret }
    issuer.methods = { code: [method], device: [method], poll: [method] }
    const { inBrowser, onDevice } = flowsAt(issuer, { client })
    assert.deepEqual([await inBrowser(), await onDevice()], ['ada', 'ada'], method)
  }
})

test('a refusal has what the issuer said, and what was sent or expected', async () => {
  using issuer = await OddIssuer.start()
  const refused = (message: RegExp) => (error: unknown) => {
    assert.match((error as Error).message, message)
    return error instanceof IssuerRefused
  }
  const wrong = flowsAt(issuer, { client: { id: 'dmq', secret: 'wrong' } })
  const ofClient = /^invalid_client: Who is that\?\. DMQ has sent the client id "dmq" with its secret/
  await assert.rejects(wrong.inBrowser, refused(ofClient))
  assert.deepEqual(requestsAt(issuer), ['code basic', 'code post'])
  await assert.rejects(wrong.onDevice, refused(/Who is that.*oidc.device-client-id gives terminals/))

  const { inBrowser, onDevice } = flowsAt(issuer)
  for (const [claims, message] of [
    [{ aud: 'other' }, /"aud".*it has sent "other"; expected "dmq"/],
    [{ iss: 'https://other.test' }, /"iss".*it has sent "https:\/\/other.test"; expected "http:\/\/127/],
    [{ exp: 1_000 }, /"exp".*it has sent 1000, and the clock of this node says \d+/],
  ] as const) {
    issuer.claims = { sub: 'ada', ...claims }
    await assert.rejects(inBrowser, refused(message))
  }
  issuer.urlField = 'link'
  await assert.rejects(
    onDevice,
    refused(/"verification_uri".*it has sent the fields device_code, user_code, link/),
  )
  issuer.habit = endpoint => endpoint === 'device' && { status: 400, body: { error: 'invalid_scope' } }
  await assert.rejects(onDevice, refused(/^invalid_scope. DMQ has asked for "openid groups"/))
})

test('an issuer that cannot be asked is no refusal, and the error says what has answered', async () => {
  using issuer = await OddIssuer.start()
  const outage = (message: RegExp) => (error: unknown) => {
    assert.match((error as Error).message, message)
    return !(error instanceof IssuerRefused)
  }
  await assert.rejects(
    flowsAt(issuer, { issuer: `${issuer.url}/realms/a` }).inBrowser,
    outage(/it has sent "http:\/\/127.0.0.1:\d+"; expected "http:\/\/127.0.0.1:\d+\/realms\/a"/),
  )
  for (const name of ['openid-configuration', 'code']) {
    issuer.habit = endpoint => endpoint === name && { status: 502, body: '<h1>Bad Gateway</h1>' }
    await assert.rejects(
      flowsAt(issuer).inBrowser,
      outage(/answers 502 with text\/html: Bad Gateway; expected 200/),
    )
  }
})
