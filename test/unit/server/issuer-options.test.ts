import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readOptions } from '../../../src/server/options/read-options.ts'
import { singleSignOnOf } from '../../../src/server/security/issuer-options.ts'

const ISSUER = { DMQ_OIDC_ISSUER: 'https://issuer.test', DMQ_OIDC_CLIENT_ID: 'dmq' }
const signOnWith = (env: Record<string, string>) =>
  singleSignOnOf(readOptions({ flags: {}, env, file: null }).options)

test('single sign-on: domains may have any letter case, and an @ before them', async () => {
  const signOn = await signOnWith({ ...ISSUER, DMQ_OIDC_ALLOWED_DOMAINS: '@Example.org, example.com' })
  assert.deepEqual([signOn!.domains, signOn!.requiresRole], [['example.org', 'example.com'], null])
})

test('single sign-on: an option that could have no effect stops the start', async () => {
  assert.equal(await signOnWith({}), null)
  for (const [env, message] of [
    [{ DMQ_OIDC_REQUIRE_ROLE: 'true' }, /needs both oidc.issuer and oidc.client-id/],
    [{ ...ISSUER, DMQ_OIDC_DEVICE_CLIENT_SECRET: 'secret' }, /needs oidc.device-client-id/],
    [{ ...ISSUER, DMQ_OIDC_ALLOWED_DOMAINS: '*.example.org' }, /without wildcards, got "\*.example.org"/],
  ] as const)
    await assert.rejects(signOnWith(env), message)
})
