import type { Acl, Operation } from 'dmq-wire/security/acl'
import { CLUSTER_NAME, permissionText } from 'dmq-wire/security/acl'
import { ANONYMOUS, USER } from 'dmq-wire/security/caller'
import type { AccessParts } from '../../../shared/security/access.ts'
import { aclCommand, aclFor } from '../../../shared/security/acl-commands.ts'
import { authorize, verdictText } from '../../../shared/security/authorizer.ts'
import type { Finding } from './finding.ts'
import { finding } from './finding.ts'

const USUAL: Readonly<Record<Asked['resourceType'], readonly Operation[]>> = {
  TOPIC: ['READ', 'WRITE', 'DESCRIBE'],
  GROUP: ['READ', 'DESCRIBE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'],
  CLUSTER: ['DESCRIBE', 'CREATE', 'ALTER'],
}

type Asked = {
  readonly user: string
  readonly resourceType: 'TOPIC' | 'GROUP' | 'TRANSACTIONAL_ID' | 'CLUSTER'
  readonly resourceName?: string
  /** Left out: those that clients use most. */
  readonly operation?: Operation
  /** Left out: rules for single addresses do not count. */
  readonly address?: string
}

/** Says what a user may do with a resource, by which rule, and what would allow the rest. */
export function explainAccess({ table, mode }: Pick<AccessParts, 'table' | 'mode'>, asked: Asked): Finding[] {
  const { user, resourceType, operation, address = '' } = asked
  const resourceName = resourceType === 'CLUSTER' ? CLUSTER_NAME : (asked.resourceName ?? '')
  const principal = `${USER}${user}`
  const verdicts = (operation === undefined ? USUAL[resourceType] : [operation]).map(wanted => {
    const need = { operation: wanted, resourceType, resourceName }
    const verdict = authorize(table, { principal, address }, need)
    const because = [finding(verdict.isAllowed ? 'ACCESS_ALLOWED' : 'ACCESS_DENIED', verdictText(verdict))]
    if (verdict.isAllowed)
      return finding('ACCESS_ALLOWED', `${user} may ${permissionText(need)}`, { because })
    const denying = verdict.by as Acl | null
    const allowing = aclFor(principal, need)
    const remedy = denying === null ? allowing && aclCommand('add', allowing) : aclCommand('remove', denying)
    return finding('ACCESS_DENIED', `${user} may not ${permissionText(need)}`, {
      because,
      ...(remedy === null ? {} : { remedy }),
    })
  })

  const notes = [
    ...(mode.rights === 'enforced' ? [] : [`ACLs are ${mode.rights}, so nothing is refused yet`]),
    ...(table.users.has(user) || principal === ANONYMOUS
      ? []
      : [`there is no user ${user}; only a certificate or the token of an issuer logs in by that name`]),
  ]
  return [...verdicts, ...notes.map(note => finding('ACCESS_NOTE', note))]
}
