import { fileURLToPath } from 'node:url'
import { createLocalJWKSet, createRemoteJWKSet, type JWTVerifyGetKey, jwtVerify } from 'jose'
import { FatalError, lineOf } from '../base/errors.ts'
import { plainHost } from '../base/node-address.ts'
import { isLoopback } from './ip-address.ts'
import { readTextFile } from './text-file.ts'

/** Only signatures with a private key. With a shared secret, a token could be signed with the issuer's public key. */
const ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
]
/** Kafka's default for clocks that differ. It does not count for the end of a token. */
const CLOCK_TOLERANCE_S = 30

export type Issuer = {
  /** Where its public keys are: `https:`, `file:`, or `http:` on this machine. */
  readonly keysUrl: string
  readonly issuer: string
  readonly audiences: readonly string[]
  readonly subjectClaim: string
}

/** Returns a function that checks a JWT of an issuer. Rejects with {@link FatalError} if the keys cannot be trusted. */
export async function bearerVerifier({ keysUrl, issuer, audiences, subjectClaim }: Issuer) {
  const keys = await keysAt(keysUrl)
  const demands = {
    issuer,
    audience: [...audiences],
    algorithms: ALGORITHMS,
    requiredClaims: ['exp'],
    clockTolerance: CLOCK_TOLERANCE_S,
  }
  return async (token: string): Promise<{ name: string; expiresAt: number }> => {
    const { payload } = await jwtVerify(token, keys, demands)
    const name = payload[subjectClaim]
    if (typeof name !== 'string') throw new Error(`it has no claim ${subjectClaim}`)
    if (payload.exp! * 1_000 <= Date.now()) throw new Error('it has expired')
    return { name, expiresAt: payload.exp! * 1_000 }
  }
}

async function keysAt(text: string): Promise<JWTVerifyGetKey> {
  const url = URL.parse(text)
  // Keys are fetched again every ten minutes, and when a token names an unknown one, but no more than twice a minute.
  if (
    url?.protocol === 'https:' ||
    (url?.protocol === 'http:' && (await isLoopback(plainHost(url.hostname))))
  )
    return createRemoteJWKSet(url)
  if (url?.protocol !== 'file:')
    throw new FatalError(
      `sasl.oauthbearer.jwks.endpoint.url: expected https://, file:// or http://localhost, got ${JSON.stringify(text)}`,
    )

  const read = (): JWTVerifyGetKey => createLocalJWKSet(JSON.parse(readTextFile(fileURLToPath(url))))
  try {
    read()
  } catch (error) {
    throw new FatalError(`${text} has no keys in the form of a JWK Set (${lineOf(error)})`)
  }
  return (header, token) => read()(header, token)
}
