import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { Credential, ScramMechanism } from './user.ts'

/** As Kafka has them. */
export const SCRAM_ITERATIONS = { min: 4_096, max: 16_384 } as const
const SALT_BYTES = 24
const HASHES = {
  'SCRAM-SHA-256': { name: 'sha256', bytes: 32 },
  'SCRAM-SHA-512': { name: 'sha512', bytes: 64 },
} as const

/** A login is refused. The message is for the audit log: the client gets one text for all causes. */
export class LoginRefused extends Error {
  override name = 'LoginRefused'
  /** The user, where only the check has learned it. */
  readonly user: string | null

  constructor(cause: string, user: string | null = null) {
    super(cause)
    this.user = user
  }
}

/** The node has not judged the login. The client is told so, and may try again. */
export class LoginBusy extends LoginRefused {
  constructor() {
    super('too many logins of this address wait to be checked. Try again in a few seconds')
  }
}

export function isScram(mechanism: string): mechanism is ScramMechanism {
  return Object.hasOwn(HASHES, mechanism)
}

/** Compares in a time that says nothing about where the two differ. */
export function isSameSecret(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && timingSafeEqual(one, other)
}

export async function scramCredential(
  mechanism: ScramMechanism,
  password: string,
  salt: Buffer = randomBytes(SALT_BYTES),
  iterations: number = SCRAM_ITERATIONS.min,
): Promise<Credential> {
  const { name, bytes } = HASHES[mechanism]
  const salted = await promisify(pbkdf2)(password, salt, iterations, bytes, name)
  return saltedCredential(mechanism, salted, salt, iterations)
}

/** Makes what a server keeps of a salted password (RFC 5802). The salted password itself would be enough to log in. */
export function saltedCredential(
  mechanism: ScramMechanism,
  salted: Buffer,
  salt: Buffer,
  iterations: number,
): Credential {
  const storedKey = hash(mechanism, hmac(mechanism, salted, 'Client Key'))
  const parts = [salt, storedKey, hmac(mechanism, salted, 'Server Key')]
  return { iterations, verifier: parts.map(part => part.toString('base64')).join('.') }
}

/** Makes the credential of a password with the salt of another one. */
export function scramCredentialLike(
  mechanism: ScramMechanism,
  known: Credential,
  password: string,
): Promise<Credential> {
  return scramCredential(mechanism, password, partsOf(known).salt, known.iterations)
}

export async function isScramPassword(
  mechanism: ScramMechanism,
  known: Credential,
  password: string,
): Promise<boolean> {
  const { verifier } = await scramCredentialLike(mechanism, known, password)
  return isSameSecret(Buffer.from(verifier), Buffer.from(known.verifier))
}

/** Returns a credential that no password fits. With the same `seed` it has the same salt, so that an unknown user looks like a known one. */
export function decoyCredential(mechanism: ScramMechanism, seed: string): Credential {
  const salt = hash(mechanism, Buffer.from(seed)).subarray(0, SALT_BYTES)
  return saltedCredential(mechanism, randomBytes(32), salt, SCRAM_ITERATIONS.min)
}

const SASL_NAME = '(?:[^=,\\0]|=2C|=3D)+'
const CLIENT_FIRST = new RegExp(
  `^([ny],(?:a=(${SASL_NAME}))?,)(n=(${SASL_NAME}),r=([!-+\\--~]{1,1000})((?:,[^,]*)*))$`,
)
const CLIENT_FINAL = /^(c=([^,]*),r=([^,]*)(?:,[^,]*)*),p=([\w+/=]+)$/
const MESSAGE_BYTES_MAX = 4_096

/** The server's side of one SCRAM login (RFC 5802). Both steps throw {@link LoginRefused}. */
export class ScramExchange {
  readonly name: string
  readonly serverFirst: string
  readonly #mechanism: ScramMechanism
  readonly #credentials: readonly Credential[]
  readonly #header: string
  readonly #clientFirst: string
  readonly #nonce: string

  /** Takes the client's first message. All credentials of a name have the same salt. */
  constructor(
    mechanism: ScramMechanism,
    message: Buffer,
    credentialsOf: (name: string) => readonly Credential[],
  ) {
    const [, header, actsAs, bare, name, nonce, extensions] = partsIn(message, CLIENT_FIRST)
    if (actsAs !== undefined && actsAs !== name) throw new LoginRefused('it wants to act as another user')
    if (/,tokenauth=true/i.test(extensions!)) throw new LoginRefused('there are no delegation tokens')
    this.name = unescapedName(name!)
    this.#mechanism = mechanism
    this.#credentials = credentialsOf(this.name)
    this.#header = header!
    this.#clientFirst = bare!
    this.#nonce = `${nonce}${randomBytes(18).toString('hex')}`
    const first = this.#credentials[0]!
    this.serverFirst = `r=${this.#nonce},s=${partsOf(first).salt.toString('base64')},i=${first.iterations}`
  }

  /** Takes the client's proof. Returns the server's last message, and which credential it fits; null: none. */
  finish(message: Buffer): { readonly answer: string; readonly index: number } | null {
    const [, withoutProof, binding, nonce, proof] = partsIn(message, CLIENT_FINAL)
    // librdkafka before 2.6.1 puts its own nonce in front once more.
    if (!nonce!.endsWith(this.#nonce)) throw new LoginRefused('its nonce is of another exchange')
    if (binding !== Buffer.from(this.#header).toString('base64'))
      throw new LoginRefused('its two messages have different headers')

    const mechanism = this.#mechanism
    const said = `${this.#clientFirst},${this.serverFirst},${withoutProof}`
    const given = Buffer.from(proof!, 'base64')
    for (const [index, credential] of this.#credentials.entries()) {
      const { storedKey, serverKey } = partsOf(credential)
      const signature = hmac(mechanism, storedKey, said)
      const clientKey = given.map((byte, i) => byte ^ (signature[i] ?? 0))
      if (isSameSecret(hash(mechanism, clientKey), storedKey))
        return { answer: `v=${hmac(mechanism, serverKey, said).toString('base64')}`, index }
    }
    return null
  }
}

/** True if DMQ may have made this credential. Those of earlier releases are known only by their shape. */
export function isMadeByDmq(credential: Credential): boolean {
  const { source, iterations } = credential
  return (
    source !== 'kafka' &&
    iterations === SCRAM_ITERATIONS.min &&
    partsOf(credential).salt.length === SALT_BYTES
  )
}

export function unescapedName(name: string): string {
  return name.replaceAll('=2C', ',').replaceAll('=3D', '=')
}

function partsIn(message: Buffer, form: RegExp): RegExpExecArray {
  const parts = message.length > MESSAGE_BYTES_MAX ? null : form.exec(message.toString())
  if (parts === null) throw new LoginRefused('its message is not of the form of SCRAM')
  return parts
}

function partsOf({ verifier }: Credential): { salt: Buffer; storedKey: Buffer; serverKey: Buffer } {
  const [salt = '', storedKey = '', serverKey = ''] = verifier.split('.')
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64')
  return { salt: bytes(salt), storedKey: bytes(storedKey), serverKey: bytes(serverKey) }
}

function hash(mechanism: ScramMechanism, bytes: Uint8Array): Buffer {
  return createHash(HASHES[mechanism].name).update(bytes).digest()
}

function hmac(mechanism: ScramMechanism, key: Buffer, text: string): Buffer {
  return createHmac(HASHES[mechanism].name, key).update(text).digest()
}

/** The client's side of one SCRAM login. */
export class ScramLogin {
  readonly #mechanism: ScramMechanism
  readonly #nonce = randomBytes(18).toString('hex')
  readonly #bare: string

  constructor(mechanism: ScramMechanism, name: string) {
    this.#mechanism = mechanism
    this.#bare = `n=${name.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${this.#nonce}`
  }

  get first(): string {
    return `n,,${this.#bare}`
  }

  /** Returns the client's last message, and what a server that knows the password answers. Throws {@link LoginRefused}. */
  async prove(
    serverFirst: string,
    password: string,
  ): Promise<{ readonly final: string; readonly expected: string }> {
    const mechanism = this.#mechanism
    const [, nonce = '', salt = '', iterations] =
      /^r=([^,]*),s=([^,]*),i=(\d{1,6})(?:,|$)/.exec(serverFirst) ?? []
    if (!nonce.startsWith(this.#nonce) || Number(iterations) < SCRAM_ITERATIONS.min)
      throw new LoginRefused('its answer is not of the form of SCRAM')
    const { name, bytes } = HASHES[mechanism]
    const salted = await promisify(pbkdf2)(
      password,
      Buffer.from(salt, 'base64'),
      Number(iterations),
      bytes,
      name,
    )
    const said = `${this.#bare},${serverFirst},c=biws,r=${nonce}`
    const clientKey = hmac(mechanism, salted, 'Client Key')
    const signature = hmac(mechanism, hash(mechanism, clientKey), said)
    const proof = Buffer.from(clientKey.map((byte, i) => byte ^ signature[i]!)).toString('base64')
    return {
      final: `c=biws,r=${nonce},p=${proof}`,
      expected: `v=${hmac(mechanism, hmac(mechanism, salted, 'Server Key'), said).toString('base64')}`,
    }
  }
}
