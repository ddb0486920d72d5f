import type { Acl, AclFilter } from 'dmq-wire/security/acl'
import { aclFault } from 'dmq-wire/security/acl'
import type { SecurityChange } from '../../security/security-table.ts'
import type { Decision } from '../decision.ts'
import { reject } from '../decision.ts'
import type { Image } from '../image.ts'

export const ACLS_MAX = 100_000

/** Adds and removes rules in one step: no request ever sees only some of them. */
export type ChangeAclsCommand = {
  readonly type: 'ChangeAclsCommand'
  readonly time: number
  readonly add: readonly Acl[]
  readonly remove: readonly AclFilter[]
}

export function decide(
  { security: { acls } }: Image,
  { add, remove }: Pick<ChangeAclsCommand, 'add' | 'remove'>,
): Decision {
  const fault = add.map(aclFault).find(one => one !== null)
  if (fault !== undefined) return reject('INVALID_REQUEST', fault)

  const added = acls.lacking(add)
  const removed = acls.matchingAny(remove)
  if (added.length > 0 && acls.size + added.length - removed.length > ACLS_MAX)
    return reject('INVALID_REQUEST', `a cluster has at most ${ACLS_MAX} ACLs: use prefixes and roles`)
  const rows: SecurityChange[] = [
    ...removed.map(acl => ({ kind: 'aclRemoved', acl }) as const),
    ...added.map(acl => ({ kind: 'aclAdded', acl }) as const),
  ]
  return { changes: rows.length === 0 ? [] : [{ kind: 'securityChanged', rows }] }
}
