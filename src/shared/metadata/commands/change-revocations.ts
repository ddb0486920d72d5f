import { isOpen } from '../../security/mode.ts'
import { type Revocation, revocationKey } from '../../security/revocation.ts'
import type { SecurityChange, SecurityTable } from '../../security/security-table.ts'
import { userNameFault } from '../../security/user.ts'
import { type Decision, reject } from '../decision.ts'
import type { Image } from '../image.ts'

/** Beyond this, the name that was deleted first is forgotten. */
export const REVOCATIONS_MAX = 100_000

/** Disables users and revokes certificates, or takes that back. */
export type ChangeRevocationsCommand = {
  readonly type: 'ChangeRevocationsCommand'
  readonly time: number
  readonly add: readonly Revocation[]
  readonly remove: readonly Revocation[]
}

export function decide({ security }: Image, command: ChangeRevocationsCommand): Decision {
  const fault = command.add.map(faultOf).find(one => one !== null)
  if (fault !== undefined) return reject('INVALID_REQUEST', fault)
  const byKey = (some: readonly Revocation[]): Map<string, Revocation> =>
    new Map(some.map(({ type, id }) => [revocationKey({ type, id }), { type, id }]))
  const added = [...byKey(command.add).values()].filter(
    // A name that has a user again is not deleted any more.
    one =>
      one.type !== security.revocationOf(one)?.type &&
      !(one.type === 'deletedUser' && security.users.has(one.id)),
  )
  const removed = [...byKey(command.remove).values()].flatMap(one => security.revocationOf(one) ?? [])

  const staying = security.enabledAdmins.filter(
    name => !added.some(({ type, id }) => type === 'disabledUser' && id === name),
  )
  if (staying.length === 0 && security.enabledAdmins.length > 0 && !isOpen(security.mode))
    return reject(
      'LAST_ADMIN',
      `${security.enabledAdmins[0]} is the last administrator. Give the role admin to another user first`,
    )
  const rows: SecurityChange[] = [
    ...removed.map(revocation => ({ kind: 'revocationRemoved', revocation }) as const),
    ...rowsToAdd(security, added),
  ]
  const grown = rows.reduce((sum, { kind }) => sum + (kind === 'revocationSet' ? 1 : -1), 0)
  if (grown > 0 && security.revocations.size + grown > REVOCATIONS_MAX)
    return reject(
      'INVALID_REQUEST',
      `a cluster has at most ${REVOCATIONS_MAX} disabled users and revoked certificates`,
    )
  return { changes: rows.length === 0 ? [] : [{ kind: 'securityChanged', rows }] }
}

/** Returns the rows that add these revocations, and that forget the oldest deleted names to make space for them. */
export function rowsToAdd({ revocations }: SecurityTable, added: readonly Revocation[]): SecurityChange[] {
  const surplus = Math.max(0, revocations.size + added.length - REVOCATIONS_MAX)
  const forgotten = revocations
    .values()
    .filter(({ type }) => type === 'deletedUser')
    .take(surplus)
  return [
    ...forgotten.map(revocation => ({ kind: 'revocationRemoved', revocation }) as const),
    ...added.map(revocation => ({ kind: 'revocationSet', revocation }) as const),
  ]
}

function faultOf({ type, id }: Revocation): string | null {
  if (type !== 'certificate') return userNameFault(id)
  return /^[\da-f]{64}$/.test(id)
    ? null
    : `the key of a certificate is ${JSON.stringify(id.slice(0, 100))}; expected its SHA-256, in 64 hex digits`
}
