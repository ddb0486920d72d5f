import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { bearerVerifier } from '../../../../src/shared/io/bearer-tokens.ts'

test("issuer's keys: stay in use while it is away, are asked for twice a minute at most, and go when it has withdrawn them", async t => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  let keys: object[] | null = [{ ...(await exportJWK(publicKey)), kid: 'one' }]
  let asked = 0
  const issuer = createServer((_, response) => {
    asked += 1
    response.writeHead(keys === null ? 503 : 200).end(JSON.stringify({ keys }))
  }).listen(0, '127.0.0.1')
  t.after(() => issuer.close().closeAllConnections())
  await once(issuer, 'listening')
  const verify = await bearerVerifier({
    keysUrl: `http://127.0.0.1:${(issuer.address() as any).port}`,
    issuer: 'i',
    audiences: ['a'],
  })
  const tokenWith = (kid: string) =>
    new SignJWT({ sub: 'app', iss: 'i', aud: 'a' })
      .setProtectedHeader({ alg: 'ES256', kid })
      .setExpirationTime('1d')
      .sign(privateKey)
  const [good, unknown] = [await tokenWith('one'), await tokenWith('two')]
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  await verify(good)

  keys = null
  t.mock.timers.tick(660_000)
  for (let i = 0; i < 10; i++) {
    assert.equal((await verify(good)).sub, 'app')
    await assert.rejects(verify(unknown), /no applicable key/)
  }
  assert.equal(asked, 2)

  keys = []
  t.mock.timers.tick(30_000)
  await assert.rejects(verify(good), /no applicable key/)
})
