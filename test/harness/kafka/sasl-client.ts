import { createHash, createHmac, pbkdf2Sync, randomUUID } from 'node:crypto'
import { saslAuthenticate, saslHandshake } from '../../../src/shared/protocol/kafka/apis/sasl.ts'
import type { RawClient } from './raw-client.ts'

export type User = { readonly mechanism: string; readonly username: string; readonly password: string }

/** The client's side of SCRAM, written from RFC 5802. `nonceOf` changes the nonce of its last message. */
export function scramClient(
  { mechanism, username, password }: User,
  nonceOf = (all: string, _own: string) => all,
  header = 'n,,',
) {
  const [hash, bytes] = /256/.test(mechanism) ? ['sha256', 32] : ['sha512', 64]
  const own = randomUUID()
  const bare = `n=${username.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${own}`
  const hmac = (key: Buffer, text: string) => createHmac(hash, key).update(text).digest()
  const client = {
    first: Buffer.from(`${header}${bare}`),
    /** What the server has to say last. */
    expected: '',
    final(serverFirst: string): Buffer {
      const [, nonce, salt, iterations] = /^r=([^,]*),s=([^,]*),i=(\d+)$/.exec(serverFirst)!
      const salted = pbkdf2Sync(password, Buffer.from(salt!, 'base64'), Number(iterations), bytes, hash)
      const key = hmac(salted, 'Client Key')
      const start = `c=${btoa(header)},r=${nonceOf(nonce!, own)}`
      const said = `${bare},${serverFirst},${start}`
      const signature = hmac(createHash(hash).update(key).digest(), said)
      client.expected = `v=${hmac(hmac(salted, 'Server Key'), said).toString('base64')}`
      return Buffer.from(
        `${start},p=${Buffer.from(key.map((byte, i) => byte ^ signature[i]!)).toString('base64')}`,
      )
    },
  }
  return client
}

export type LoginAnswer = {
  readonly errorCode: number
  readonly errorMessage?: string | null
  readonly sessionLifetimeMs?: number
}

/** Logs in, and returns the last answer. For OAUTHBEARER the password is the token. */
export async function logIn(client: Pick<RawClient, 'ask'>, user: User): Promise<LoginAnswer> {
  const mechanism = user.mechanism.toUpperCase()
  const shaken = await client.ask(saslHandshake, 1, { mechanism })
  if (shaken.errorCode !== 0) return shaken
  const say = (message: Buffer | string) =>
    client.ask(saslAuthenticate, 1, { authBytes: Buffer.from(message) })
  if (mechanism === 'PLAIN') return say(`\0${user.username}\0${user.password}`)
  if (mechanism === 'OAUTHBEARER') return say(`n,,\x01auth=Bearer ${user.password}\x01\x01`)

  const scram = scramClient(user)
  const first = await say(scram.first)
  if (first.errorCode !== 0) return first
  const last = await say(scram.final(first.authBytes.toString()))
  if (last.errorCode === 0 && last.authBytes.toString() !== scram.expected)
    throw new Error('the server does not know the password')
  return last
}
