import { createHmac, randomBytes, scrypt } from 'node:crypto'
import { isSameSecret, isScramPassword, scramCredential } from './scram.ts'
import type { Credential, Credentials, User } from './user.ts'
import { SCRAM_MECHANISMS } from './user.ts'

const PASSWORD_LENGTH_MAX = 1_000
/** One of the settings that OWASP names: 16 MiB for each guess. */
const SCRYPT = { N: 2 ** 14, r: 8, p: 5 } as const
/** Checks that may wait for one user, from one address. */
const WAITING_MAX = 64
/** The same for passwords that people have chosen, whose checks take a hundred times as long. */
const SLOW_WAITING_MAX = 4

/** Returns a secret that nobody can guess. It needs no quotes in a shell, a URL or a JAAS line. */
export function newSecret(): string {
  return randomBytes(20).toString('hex')
}

/** Makes the credentials of a password. `forScram`: it is good for SCRAM, which keeps it less safe against guessing. */
export async function credentialsOf(password: string, forScram: boolean): Promise<Credentials> {
  if (!forScram) return { scrypt: await scryptCredential(password, randomBytes(16)) }
  const all = SCRAM_MECHANISMS.map(async mechanism => [mechanism, await scramCredential(mechanism, password)])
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
async function isPasswordOf(credentials: Credentials, password: string): Promise<boolean> {
  for (const mechanism of SCRAM_MECHANISMS) {
    const known = credentials[mechanism]
    if (known !== undefined && (await isScramPassword(mechanism, known, password))) return true
  }
  const known = credentials.scrypt
  if (known === undefined) return false
  const salt = Buffer.from(known.verifier.split('.')[0]!, 'base64')
  const { verifier } = await scryptCredential(password, salt, known.iterations)
  return isSameSecret(Buffer.from(verifier), Buffer.from(known.verifier))
}

type Check = () => Promise<void>

/**
 * Checks passwords one at a time, since the disk needs the same threads. Addresses take turns, and so do the users of an address. So a flood of
 * wrong passwords holds up a right one by few checks. A password that was right before needs no check.
 */
export class Passwords {
  readonly #pepper = randomBytes(32)
  readonly #right = new WeakMap<Credentials, Buffer>()
  readonly #waiting = new Map<string, Map<string, Check[]>>()
  readonly #last = new WeakMap<Check[], Promise<boolean>>()
  #isChecking = false

  /** Also false if too many checks for this user wait already. */
  async isRight({ name, credentials }: User, password: string, address: string): Promise<boolean> {
    if (password.length > PASSWORD_LENGTH_MAX) return false
    const digest = createHmac('sha256', this.#pepper).update(password).digest()
    const isKnown = (): boolean => isSameSecret(this.#right.get(credentials) ?? Buffer.alloc(0), digest)
    if (isKnown()) return true

    const users = this.#waiting.get(address) ?? new Map<string, Check[]>()
    const checks = users.get(name) ?? []
    const isFull = checks.length >= (credentials.scrypt === undefined ? WAITING_MAX : SLOW_WAITING_MAX)
    const last = this.#last.get(checks)
    // Many clients of one service start at once. The check of the first speaks for those that find no place.
    if (isFull) return (await last) !== undefined && isKnown()

    const checked = new Promise<boolean>((resolve, reject) => {
      checks.push(async () => {
        const checking = isKnown() ? Promise.resolve(true) : isPasswordOf(credentials, password)
        if (await checking.catch(reject)) this.#right.set(credentials, digest)
        resolve(isKnown())
      })
    })
    this.#last.set(checks, checked)
    this.#waiting.set(address, users.set(name, checks))
    void this.#work()
    return checked
  }

  async #work(): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    for (const [address, users] of this.#waiting) {
      const [name, checks] = users.entries().next().value!
      await checks[0]!()
      checks.shift()
      // What is put back goes to the end, where the loop finds it again.
      users.delete(name)
      if (checks.length > 0) users.set(name, checks)
      this.#waiting.delete(address)
      if (users.size > 0) this.#waiting.set(address, users)
    }
    this.#isChecking = false
  }
}
