import { commandLine } from 'dmq-wire/base/command-line'
import { lineOf } from 'dmq-wire/base/errors'
import { type Caller, type ForeignLogin, type Origin, userAt, userNameOf } from 'dmq-wire/security/caller'
import type { PrincipalMapper } from './certificate-names.ts'
import { LoginBrake } from './login-brake.ts'
import { Passwords } from './passwords.ts'
import { revocationText } from './revocation.ts'
import { decoyCredential, isMadeByDmq, LoginRefused, ScramExchange } from './scram.ts'
import type { SecurityClock } from './security.ts'
import type { SecurityTable } from './security-table.ts'
import {
  hasSecret,
  type ScramMechanism,
  type Secret,
  secretsOf,
  type Token,
  USER_NAME_MAX,
  userNameFault,
} from './user.ts'

/** A certificate that a trusted CA has signed. `keyId`: SHA-256 of its public key. `isOwn`: `dmq cert` has made that CA. */
export type ShownCertificate = {
  readonly subject: string
  readonly altNames: string
  readonly keyId: string
  readonly isOwn: boolean
}

/** Somebody for whom the configured issuer vouches. */
export type Vouched = {
  readonly name: string
  /** Those that its groups map to. */
  readonly roles: readonly string[]
  /** {@link Caller.groupsText} */
  readonly groupsText?: string | null
  /** Epoch milliseconds. */
  readonly expiresAt: number
}

/** Checks the token of an issuer. Rejects with the cause if it is not good. */
export type VerifyBearer = (token: string) => Promise<Vouched>

export type AuthenticatorParts = {
  readonly table: () => SecurityTable
  readonly clock: SecurityClock
  readonly userOfCertificate: PrincipalMapper
  /** The operator has asked that certificates of other CAs than that of `dmq cert` log in. */
  readonly takesForeignCertificates: boolean
  readonly verifyBearer?: VerifyBearer | undefined
  /** Returns a text that is the same on all nodes, and that outsiders cannot compute. */
  readonly seedOf: (name: string) => string
}

/** A SCRAM login after the client's first message. */
export type ScramStep = {
  readonly name: string
  readonly serverFirst: string
  finish(message: Buffer): Promise<{ readonly answer: string; readonly caller: Caller }>
}

/**
 * Every way to log in ends here, for Kafka's clients and for REST, so that each rule holds for all of them. Methods throw
 * {@link LoginRefused} with the true cause, which is for the log alone.
 */
export class Authenticator {
  readonly #parts: AuthenticatorParts
  readonly #passwords = new Passwords()
  readonly #brake: LoginBrake

  constructor(parts: AuthenticatorParts) {
    this.#parts = parts
    this.#brake = new LoginBrake(parts.clock)
  }

  async byPassword(origin: Origin, mechanism: string, name: string, password: string): Promise<Caller> {
    const { address } = origin
    const secrets = this.#secretsOf(name)
    const digest = this.#passwords.digestOf(password)
    // A password that was right before needs no hash. So whoever keeps the hashes busy must not get guesses for free.
    const counted = async (busy: unknown): Promise<never> => {
      await this.#brake.turn(address, name, digest)
      throw busy
    }
    const quick = await this.#passwords.matchScram(secrets, password, address, name).catch(counted)
    if (quick === null) this.#brake.admit(address, name)
    const secret =
      quick ?? (await this.#passwords.matchScrypt(secrets, password, address, name).catch(counted))
    return this.#bySecret(origin, mechanism, name, secret, secret === null ? digest : null)
  }

  /** Takes the client's first message. A name without such a credential gets a decoy, and fails only at its proof. */
  beginScram(origin: Origin, mechanism: ScramMechanism, first: Buffer): ScramStep {
    let secrets: readonly Secret[] = []
    const exchange = new ScramExchange(mechanism, first, name => {
      // Made for known users too, so that both take the same time.
      const decoy = decoyCredential(mechanism, this.#parts.seedOf(name))
      secrets = this.#secretsOf(name).filter(({ credentials }) => mechanism in credentials)
      return secrets.length === 0 ? [decoy] : secrets.map(({ credentials }) => credentials[mechanism]!)
    })
    const { name, serverFirst } = exchange
    const finish: ScramStep['finish'] = async message => {
      const proved = exchange.finish(message)
      const secret = (proved && secrets[proved.index]) ?? null
      const caller = await this.#bySecret(origin, mechanism, name, secret, secret === null ? '' : null)
      return { answer: proved!.answer, caller }
    }
    return { name, serverFirst, finish }
  }

  #secretsOf(name: string): Secret[] {
    // The brake and the queues remember names.
    if (name.length > USER_NAME_MAX)
      throw new LoginRefused(`its name has more than ${USER_NAME_MAX} characters`)
    return secretsOf(this.#parts.table().users.get(name))
  }

  async #bySecret(
    origin: Origin,
    mechanism: string,
    name: string,
    secret: Secret | null,
    wrong: string | null,
  ): Promise<Caller> {
    // Nobody guesses a secret that DMQ has made, so its holder need not wait behind those who try.
    if (secret === null || isChosen(secret)) await this.#brake.turn(origin.address, name, wrong)
    if (secret === null) throw new LoginRefused(this.#causeOfFailure(name, mechanism))
    return this.#admitted({ ...userAt(origin, name, mechanism), credentialsVersion: secret.version })
  }

  #causeOfFailure(name: string, mechanism: string): string {
    const user = this.#parts.table().users.get(name)
    if (user === undefined) return 'there is no such user'
    if (!hasSecret(user)) return 'the user has no password. It logs in with a certificate, or at an issuer'
    if (!mechanism.startsWith('SCRAM') || mechanism in user.credentials) return 'the password is wrong'
    return `the user has no credential for ${mechanism}. ${'scrypt' in user.credentials ? 'Use PLAIN, or set its password with --scram' : 'Use its other mechanism'}`
  }

  /** Null: the certificate is that of a node, or names no user. */
  byCertificate(origin: Origin, shown: ShownCertificate): Caller | null {
    const name = this.#parts.userOfCertificate(shown)
    if (name === null) return null
    if (!shown.isOwn && !this.#parts.takesForeignCertificates)
      throw new LoginRefused(
        'its certificate is not from dmq cert. Those of other CAs log in only at nodes that set ssl.client.auth',
        name,
      )
    const caller = { ...userAt(origin, name, 'certificate'), keyId: shown.keyId }
    return this.#admitted(shown.isOwn ? caller : { ...caller, vouchedBy: 'certificate' })
  }

  /** `token`: one of this user, whose secret the client has shown. */
  byToken(origin: Origin, name: string, { id, issuerRoles }: Token): Caller {
    const caller = { ...userAt(origin, name, 'token'), tokenId: id }
    return this.#admitted(
      issuerRoles === undefined ? caller : { ...caller, roles: issuerRoles, vouchedBy: 'issuer' },
    )
  }

  get takesBearers(): boolean {
    return this.#parts.verifyBearer !== undefined
  }

  async byBearer(origin: Origin, mechanism: string, token: string): Promise<Caller> {
    const vouched = await this.#parts.verifyBearer!(token).catch((error: unknown) => {
      throw new LoginRefused(`its token is refused: ${lineOf(error).slice(0, 200)}`)
    })
    return this.byIssuer(origin, mechanism, vouched)
  }

  byIssuer(origin: Origin, mechanism: string, { name, roles, groupsText, expiresAt }: Vouched): Caller {
    if (userNameFault(name) !== null)
      throw new LoginRefused(`the subject of its token is not a legal name of a user: ${userNameFault(name)}`)
    return this.#admitted({
      ...userAt(origin, name, mechanism),
      roles,
      ...(groupsText && { groupsText }),
      expiresAt,
      vouchedBy: 'issuer',
    })
  }

  #admitted(caller: Caller): Caller {
    const fault = this.faultOf(caller)
    if (fault !== null) throw new LoginRefused(fault, userNameOf(caller.principal))
    return caller
  }

  /** Says why a caller that has proved who it is may not be in, by the metadata of this moment; null: it may. */
  faultOf({ principal, keyId, tokenId, credentialsVersion, vouchedBy }: Caller): string | null {
    const name = userNameOf(principal)
    if (name === null) return null
    const table = this.#parts.table()
    const revocation =
      table.revocationOf({ type: 'disabledUser', id: name }) ??
      (keyId === undefined ? undefined : table.revocationOf({ type: 'certificate', id: keyId }))
    if (revocation !== undefined) return revocationText(revocation)

    const user = table.users.get(name)
    if (vouchedBy !== undefined && user !== undefined && hasSecret(user) && !user.allows?.includes(vouchedBy))
      return foreignFault(name, vouchedBy)
    if (
      credentialsVersion !== undefined &&
      !secretsOf(user).some(({ version }) => version === credentialsVersion)
    )
      return 'the password has been changed'
    const now = this.#parts.clock.epoch()
    const isTokenGood =
      tokenId === undefined || user?.tokens.some(({ id, expiresAt }) => id === tokenId && expiresAt > now)
    return isTokenGood ? null : 'the token is not good any more'
  }
}

function isChosen({ credentials }: Secret): boolean {
  return Object.entries(credentials).some(
    ([kind, one]) => kind === 'scrypt' || one.source !== undefined || !isMadeByDmq(one),
  )
}

function foreignFault(name: string, login: ForeignLogin): string {
  const what = login === 'issuer' ? "an issuer's token" : 'a certificate of another CA'
  return `${name} has a password of its own, so ${what} cannot stand for it. If it should: ${commandLine('user allow', [name, login])}`
}
