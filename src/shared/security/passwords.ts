import { createHmac, randomBytes, scrypt } from 'node:crypto'
import { FairQueue } from './fair-queue.ts'
import { isSameSecret, isScramPassword, scramCredential, scramCredentialLike } from './scram.ts'
import type { Credential, Credentials, Secret } from './user.ts'
import { SCRAM_MECHANISMS } from './user.ts'

const PASSWORD_LENGTH_MAX = 1_000
/** One of the settings that OWASP names: 16 MiB for each guess. */
const SCRYPT = { N: 2 ** 14, r: 8, p: 5 } as const
/** Checks of one address that may wait. One with scrypt takes a hundred times as long as one with SCRAM's hash. */
const WAITING_MAX = { scram: 10_000, scrypt: 8 } as const
/** No password fits it. */
const DECOY: Credential = { iterations: SCRYPT.N, verifier: `${'A'.repeat(22)}==.` }

/** Returns a secret that nobody can guess. It needs no quotes in a shell, a URL or a JAAS line. */
export function newSecret(): string {
  return randomBytes(20).toString('hex')
}

export type NewPassword = {
  /** True: it is good for SCRAM, which keeps it less safe against guessing. */
  readonly forScram: boolean
  /** False: {@link newSecret} has made it. */
  readonly isChosen: boolean
  /** The credentials that stay good beside it. SCRAM names its salt before it knows which of them the client has. */
  readonly beside?: Credentials | undefined
}

export async function credentialsOf(
  password: string,
  { forScram, isChosen, beside = {} }: NewPassword,
): Promise<Credentials> {
  if (!forScram) return { scrypt: await scryptCredential(password, randomBytes(16)) }
  const all = SCRAM_MECHANISMS.map(async mechanism => {
    const other = beside[mechanism]
    const made = await (other
      ? scramCredentialLike(mechanism, other, password)
      : scramCredential(mechanism, password))
    return [mechanism, isChosen ? { ...made, source: 'password' } : made]
  })
  return Object.fromEntries(await Promise.all(all)) as Credentials
}

function scryptCredential(password: string, salt: Buffer, N: number = SCRYPT.N): Promise<Credential> {
  return new Promise((resolve, reject) =>
    scrypt(password.normalize(), salt, 32, { ...SCRYPT, N }, (error, key) =>
      error === null
        ? resolve({ iterations: N, verifier: `${salt.toString('base64')}.${key.toString('base64')}` })
        : reject(error),
    ),
  )
}

/** Kafka's API can give a user a different password for each mechanism. Any of them will do. */
async function fitsScram({ credentials }: Secret, password: string): Promise<boolean> {
  for (const mechanism of SCRAM_MECHANISMS) {
    const known = credentials[mechanism]
    if (known !== undefined && (await isScramPassword(mechanism, known, password))) return true
  }
  return false
}

async function fitsScrypt(known: Credential, password: string): Promise<boolean> {
  const salt = Buffer.from(known.verifier.split('.')[0]!, 'base64')
  const { verifier } = await scryptCredential(password, salt, known.iterations)
  return isSameSecret(Buffer.from(verifier), Buffer.from(known.verifier))
}

/**
 * Finds the secret that a password is. Each kind of hash runs one at a time, since the disk needs the same threads. A password
 * that was right before needs no hash. Both methods reject with `LoginBusy` if too many checks of the address wait.
 */
export class Passwords {
  readonly #pepper = randomBytes(32)
  readonly #right = new WeakMap<Credentials, string>()
  readonly #scram = new FairQueue(WAITING_MAX.scram)
  readonly #scrypt = new FairQueue(WAITING_MAX.scrypt)
  /** Checks under way. Many clients of one service start at once, and one check speaks for all. */
  readonly #running = new Map<string, Promise<Secret | null>>()

  digestOf(password: string): string {
    return createHmac('sha256', this.#pepper).update(password).digest('base64')
  }

  /** Every name waits in this queue, or a full one would tell which names have such a secret. */
  async matchScram(
    secrets: readonly Secret[],
    password: string,
    address: string,
    name: string,
  ): Promise<Secret | null> {
    const some = secrets.filter(({ credentials }) => credentials.scrypt === undefined)
    if (this.#knownAmong(secrets, password)?.credentials.scrypt !== undefined) return null
    return this.#match(some, password, `scram ${address} ${name}`, () =>
      this.#scram.run(address, name, async () => {
        for (const secret of some) if (await fitsScram(secret, password)) return secret
        return null
      }),
    )
  }

  /** A name without such a secret takes a hash all the same. Otherwise the time of a refusal would tell which names are people. */
  matchScrypt(
    secrets: readonly Secret[],
    password: string,
    address: string,
    name: string,
  ): Promise<Secret | null> {
    const some = secrets.filter(({ credentials }) => credentials.scrypt !== undefined)
    return this.#match(some, password, `scrypt ${address} ${name}`, () =>
      this.#scrypt.run(address, name, async () => {
        if (some.length === 0) await fitsScrypt(DECOY, password)
        for (const secret of some) if (await fitsScrypt(secret.credentials.scrypt!, password)) return secret
        return null
      }),
    )
  }

  #knownAmong(secrets: readonly Secret[], password: string): Secret | undefined {
    const digest = this.digestOf(password)
    // Nobody outside can compute a digest, so the time of this comparison tells nothing.
    return secrets.find(({ credentials }) => this.#right.get(credentials) === digest)
  }

  async #match(
    secrets: readonly Secret[],
    password: string,
    asker: string,
    check: () => Promise<Secret | null>,
  ): Promise<Secret | null> {
    if (password.length > PASSWORD_LENGTH_MAX) return null
    const known = this.#knownAmong(secrets, password)
    if (known !== undefined) return known

    const digest = this.digestOf(password)
    const key = `${digest} ${secrets.map(({ version }) => version)} ${asker}`
    const running = this.#running.get(key) ?? check().finally(() => this.#running.delete(key))
    this.#running.set(key, running)
    const secret = await running
    if (secret !== null) this.#right.set(secret.credentials, digest)
    return secret
  }
}
