import type { Caller, Origin } from 'dmq-wire/security/caller'
import { isAnonymous, REST, userNameOf } from 'dmq-wire/security/caller'
import type { AccessParts } from './access.ts'
import { Access } from './access.ts'
import type { AuditLine, Lacking } from './audit.ts'
import { Audit } from './audit.ts'
import { Authenticator, type ShownCertificate, type VerifyBearer } from './authenticator.ts'
import type { PrincipalMapper } from './certificate-names.ts'
import { principalMapper } from './certificate-names.ts'
import { isOpen, type Mode } from './mode.ts'
import { LoginRefused } from './scram.ts'
import type { SecurityTable } from './security-table.ts'

/** The answer to a wrong login comes no sooner than this, whatever was wrong (KIP-306). */
const FAILURE_MS = 400
/** A connection that has lost its login ends after this time. The answer to the request that took the login away still gets out. */
const GRACE_MS = 300
/** The tokens of open answers are looked at this often. */
const EXPIRY_MS = 500

export type SecurityClock = {
  epoch(): number
  monotonic(): number
  timer(delayMs: number, callback: () => void): { cancel(): void }
}

export type SecurityParts = {
  readonly table: () => SecurityTable
  /** Left out: each queue reads the topic with its name. */
  readonly topicOfQueue?: (queue: string) => string
  readonly clock: SecurityClock
  /** The mode in force at this node. Left out: that of the table. */
  readonly mode?: () => Mode
  readonly tell?: (line: AuditLine) => void
  /** Left out: this node makes no events for the audit log. `exists`: `metadata.version` has one. */
  readonly auditLog?: { readonly node: string; readonly exists: () => boolean }
  /** Left out: the common name is the user. */
  readonly userOfCertificate?: PrincipalMapper
  /** True: certificates of other CAs than that of `dmq cert` log in. */
  readonly takesForeignCertificates?: boolean
  /** Left out: this node takes no tokens of an issuer. */
  readonly verifyBearer?: VerifyBearer | undefined
  /** Addresses and networks whose `X-Forwarded-For` counts. */
  readonly trustedProxies?: readonly string[]
  /** Returns a text that is the same on all nodes, and that outsiders cannot compute. */
  readonly seedOf: (name: string) => string
}

/** A connection that is served. `credentialsVersion` null: its user has no row. */
type Served = {
  readonly caller: Caller
  readonly credentialsVersion: number | null
  readonly end: () => void
}

/** Entry point of this module: logins and rights at one node. */
export class Security implements AccessParts {
  readonly audit: Audit
  readonly authenticator: Authenticator
  readonly #parts: SecurityParts
  readonly #served = new Set<Served>()
  #lookedAt: readonly unknown[] = []
  #isWatching = false

  constructor(parts: SecurityParts) {
    this.#parts = parts
    this.audit = new Audit({
      clock: parts.clock,
      tell: parts.tell ?? (() => {}),
      node: parts.auditLog?.node ?? '',
      isClosed: () => !isOpen(this.table.mode),
      hasLog: parts.auditLog?.exists ?? (() => false),
    })
    const { userOfCertificate = principalMapper(null), takesForeignCertificates = false } = parts
    this.authenticator = new Authenticator({ ...parts, userOfCertificate, takesForeignCertificates })
  }

  get table(): SecurityTable {
    return this.#parts.table()
  }

  get mode(): Mode {
    return this.#parts.mode?.() ?? this.table.mode
  }

  topicOfQueue(queue: string): string {
    return this.#parts.topicOfQueue?.(queue) ?? queue
  }

  get trustedProxies(): readonly string[] {
    return this.#parts.trustedProxies ?? []
  }

  accessOf(caller: Caller): Access {
    return new Access(caller, this)
  }

  /** The same for a connection of a Kafka client: its first use of each topic, group and transactional id goes to the audit log. */
  accessOfConnection(caller: Caller): Access {
    return new Access(caller, this, true)
  }

  /** Says what the mode requires and the caller lacks; null: nothing. */
  lackOf(caller: Caller): Lacking['lacks'] | null {
    const { tls, login } = this.mode
    if (tls === 'required' && !caller.isEncrypted) return 'tls'
    return login === 'required' && isAnonymous(caller) ? 'login' : null
  }

  /** Null: the certificate logs nobody in. Its holder may still log in otherwise, or be served as anonymous. */
  byCertificate(origin: Origin, shown: ShownCertificate): Caller | null {
    try {
      return this.authenticator.byCertificate(origin, shown)
    } catch (error) {
      if (!(error instanceof LoginRefused)) throw error
      this.audit.loginFailed(origin, 'certificate', error.user, error.message)
      return null
    }
  }

  /** Returns the version of a user's credentials; null: there is no such user. */
  versionOf(name: string | null): number | null {
    return (name === null ? undefined : this.table.users.get(name))?.credentialsVersion ?? null
  }

  /** Notes a failed login. Resolves when it may be answered. `typed`: the name that the client gave. `began`: on the monotonic clock. */
  failed(
    origin: Origin,
    mechanism: string,
    typed: string | null,
    refusal: LoginRefused,
    began: number,
  ): Promise<void> {
    const { clock } = this.#parts
    const name = refusal.user ?? (this.versionOf(typed) === null ? null : typed)
    this.audit.loginFailed(origin, mechanism, name, refusal.message)
    return new Promise(resolve => clock.timer(Math.max(0, began + FAILURE_MS - clock.monotonic()), resolve))
  }

  /** Notes that a caller is being served, until the returned function is called. `end` cuts it off. */
  serving(caller: Caller, end: () => void): () => void {
    const credentialsVersion = caller.credentialsVersion ?? this.versionOf(userNameOf(caller.principal))
    const served = { caller, end, credentialsVersion }
    this.#served.add(served)
    if (expires(caller)) this.#watchExpiry()
    return () => void this.#served.delete(served)
  }

  /** Returns the callers that are served now, or were in the last `ms`, and have no TLS or no login. */
  lackingWithin(ms: number): Lacking[] {
    for (const { caller } of this.#served) this.audit.served(caller)
    return this.audit.lackingWithin(ms)
  }

  /** Cuts off those who would not get in any more. To be called when the metadata has changed. */
  review(): void {
    const { table, mode } = this
    const state = [table, table.usersRevision, mode]
    if (state.every((part, i) => part === this.#lookedAt[i])) return
    this.#lookedAt = state
    this.#cutOff(this.#served)
  }

  /** A stream may last longer than its token. */
  #watchExpiry(): void {
    if (this.#isWatching) return
    this.#isWatching = true
    this.#parts.clock.timer(EXPIRY_MS, () => {
      this.#isWatching = false
      const holders = [...this.#served].filter(({ caller }) => expires(caller))
      this.#cutOff(holders)
      if (holders.length > 0) this.#watchExpiry()
    })
  }

  #cutOff(some: Iterable<Served>): void {
    for (const served of some) {
      if (this.holds(served)) continue
      this.#served.delete(served)
      this.#parts.clock.timer(GRACE_MS, served.end)
    }
  }

  /** Says whether a caller that has logged in with this version of its credentials would still get in. */
  holds({ caller, credentialsVersion }: Omit<Served, 'end'>): boolean {
    if (this.lackOf(caller) !== null || this.authenticator.faultOf(caller) !== null) return false
    if (expires(caller)) return (caller.expiresAt ?? Number.POSITIVE_INFINITY) > this.#parts.clock.epoch()
    if (credentialsVersion === null) return true
    const user = this.table.users.get(userNameOf(caller.principal)!)
    return user?.credentialsVersion === credentialsVersion || user?.previous?.version === credentialsVersion
  }
}

/** Kafka's clients renew their logins, and are refused at their next request if they do not. */
function expires({ tokenId, expiresAt, listener }: Caller): boolean {
  return tokenId !== undefined || (expiresAt !== undefined && listener === REST)
}
