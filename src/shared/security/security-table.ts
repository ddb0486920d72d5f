import type { Acl } from 'dmq-wire/security/acl'
import { AclTable } from './acl-table.ts'
import type { Mode } from './mode.ts'
import { OPEN } from './mode.ts'
import { type Revocation, revocationKey } from './revocation.ts'
import { ADMIN } from './roles.ts'
import type { User } from './user.ts'

/** A change of one row. */
export type SecurityChange =
  | { readonly kind: 'modeSet'; readonly mode: Mode }
  | { readonly kind: 'userSet'; readonly user: User }
  | { readonly kind: 'userRemoved'; readonly name: string }
  | { readonly kind: 'aclAdded' | 'aclRemoved'; readonly acl: Acl }
  | { readonly kind: 'revocationSet' | 'revocationRemoved'; readonly revocation: Revocation }

/** The mode, the users, the ACLs and the revocations of a cluster: a part of its metadata. */
export class SecurityTable {
  #mode = OPEN
  readonly #users = new Map<string, User>()
  readonly #admins = new Set<string>()
  readonly #revocations = new Map<string, Revocation>()
  readonly acls = new AclTable()
  /** Grows with each change of a user or a revocation. */
  usersRevision = 0
  /** Result of {@link rows}, until the next change: each request for a topic captures the image, and with it all ACLs. */
  #rows: readonly SecurityChange[] | null = null

  get mode(): Mode {
    return this.#mode
  }

  get users(): ReadonlyMap<string, User> {
    return this.#users
  }

  /** Names of the users with the role `admin`. */
  get admins(): ReadonlySet<string> {
    return this.#admins
  }

  get enabledAdmins(): string[] {
    return [...this.#admins].filter(id => this.revocationOf({ type: 'disabledUser', id }) === undefined)
  }

  /** The oldest first. */
  get revocations(): ReadonlyMap<string, Revocation> {
    return this.#revocations
  }

  /** Returns what shuts out this name or key. For a name that is its deletion or its disabling, whichever is asked for. */
  revocationOf(asked: Revocation): Revocation | undefined {
    return this.#revocations.size === 0 ? undefined : this.#revocations.get(revocationKey(asked))
  }

  /** Returns the row as it was before; null: there was none. */
  write(change: SecurityChange): SecurityChange | null {
    this.#rows = null
    if (change.kind === 'modeSet') {
      const mode = this.#mode
      this.#mode = change.mode
      return mode === OPEN ? null : { kind: 'modeSet', mode }
    }
    if ('acl' in change) {
      if (change.kind === 'aclAdded') this.acls.add(change.acl)
      else this.acls.remove(change.acl)
      return change.kind === 'aclAdded' ? null : { kind: 'aclAdded', acl: change.acl }
    }

    this.usersRevision += 1
    if ('revocation' in change) {
      const revocation = this.revocationOf(change.revocation)
      this.#revocations.delete(revocationKey(change.revocation))
      if (change.kind === 'revocationSet')
        this.#revocations.set(revocationKey(change.revocation), change.revocation)
      return revocation === undefined ? null : { kind: 'revocationSet', revocation }
    }

    const name = change.kind === 'userSet' ? change.user.name : change.name
    const user = this.#users.get(name)
    if (change.kind === 'userSet') this.#users.set(name, change.user)
    else this.#users.delete(name)
    if (this.#users.get(name)?.roles.includes(ADMIN)) this.#admins.add(name)
    else this.#admins.delete(name)
    return user === undefined ? null : { kind: 'userSet', user }
  }

  /** Returns the changes that fill an empty table with the same. */
  rows(): readonly SecurityChange[] {
    this.#rows ??= [
      ...(this.#mode === OPEN ? [] : [{ kind: 'modeSet', mode: this.#mode } as const]),
      ...this.#users.values().map(user => ({ kind: 'userSet', user }) as const),
      ...this.acls.all().map(acl => ({ kind: 'aclAdded', acl }) as const),
      ...this.#revocations.values().map(revocation => ({ kind: 'revocationSet', revocation }) as const),
    ]
    return this.#rows
  }
}
