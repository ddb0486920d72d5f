import { type Acl, aclText, CLUSTER_NAME, EVERY, type Permission } from 'dmq-wire/security/acl'
import { type Caller, userNameOf } from 'dmq-wire/security/caller'

/** The internal topic of the audit log. It has one partition, and an event in each record. */
export const AUDIT_TOPIC = '__dmq_audit'

export const AUDIT_TYPES = [
  'login',
  'loginFailed',
  'refused',
  'wouldRefuse',
  'change',
  'read',
  'write',
  'node',
  'gap',
] as const
export type AuditType = (typeof AUDIT_TYPES)[number]

/** What has happened. It holds no secret and no record. */
export type AuditFacts = {
  readonly type: AuditType
  /** Absent where a failed login has named no user, and for events of the node itself. */
  readonly principal?: string
  readonly mechanism?: string
  /** Which of the user's secrets, tokens or keys has logged in. */
  readonly credential?: string
  readonly address?: string
  /** The trusted proxy that has named `address`. */
  readonly proxy?: string
  readonly listener?: string
  /** The storage node that has passed the request on, and on whose word all of the above rests. */
  readonly via?: string
  /** A route of REST, an API of Kafka, or the operation of an ACL. */
  readonly action?: string
  readonly resourceType?: string
  readonly resourceName?: string
  /** Set if the name stands for many, as in an ACL: it is a prefix, or the literal `*`. */
  readonly patternType?: Acl['patternType']
  /** Set if a change has failed. */
  readonly error?: string
  /** The request of a change, the cause of a failed login, or the rule of a refusal. */
  readonly detail?: string
}

/** `id`: the same if an event is stored twice. `count`: it stands for so many, which have no events of their own, from `since` up to `time`. */
export type AuditEvent = AuditFacts & {
  readonly id: string
  readonly time: string
  readonly node: string
  readonly count?: number
  readonly since?: string
}

/** One of the things that a request changes. */
export type ChangedResource = Pick<AuditFacts, 'resourceType' | 'resourceName' | 'patternType' | 'detail'>

const TEXT_MAX = 1_000
/** With the secrets among Kafka's configs: a change of them is refused, and still has its event. */
const SECRET_FIELDS = /^(verifier|credentials|previous)$|password|secret$|jaas|\.key$/

export function actorOf(
  caller: Caller,
): Pick<AuditFacts, 'principal' | 'mechanism' | 'credential' | 'address' | 'proxy' | 'listener' | 'via'> {
  const { principal, mechanism, address, proxy, listener, via } = caller
  const credential = credentialOf(caller)
  return {
    principal,
    mechanism,
    ...(credential !== null && { credential }),
    address,
    ...(proxy !== undefined && { proxy }),
    listener,
    ...(via !== undefined && { via }),
  }
}

function credentialOf({ principal, tokenId, keyId, credentialsVersion }: Caller): string | null {
  if (userNameOf(principal) === null) return null
  if (tokenId !== undefined) return `token ${tokenId}`
  if (keyId !== undefined) return `key ${keyId}`
  return credentialsVersion === undefined ? null : `secret ${credentialsVersion}`
}

export function resourceOf({
  resourceType,
  resourceName,
}: Omit<Permission, 'operation'>): Pick<AuditFacts, 'resourceType' | 'resourceName'> {
  return {
    resourceType,
    resourceName: resourceType === 'CLUSTER' ? CLUSTER_NAME : resourceName.slice(0, TEXT_MAX),
  }
}

export function resourceOfAcl(acl: Acl, verb: 'added' | 'removed'): ChangedResource {
  const { patternType, resourceName } = acl
  return {
    ...resourceOf(acl),
    ...((patternType === 'PREFIXED' || resourceName === EVERY) && { patternType }),
    detail: `ACL ${verb}: ${aclText(acl)}`.slice(0, TEXT_MAX),
  }
}

/** Returns a request as JSON, without its secrets, and cut to a length that a log can bear. */
export function detailOf(request: unknown): string {
  const text = JSON.stringify(request, function (this: { name?: unknown }, key, value: unknown) {
    return SECRET_FIELDS.test(key === 'value' ? String(this.name) : key) ? '(hidden)' : value
  })
  return text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text
}

/** Returns what an event says happened, without who and when. */
export function eventText({
  type,
  action,
  resourceType,
  resourceName,
  patternType,
  error,
  detail,
  count,
}: AuditFacts & { readonly count?: number }): string {
  const resource =
    resourceType === undefined || resourceType === 'CLUSTER'
      ? ''
      : `${resourceType.toLowerCase()} ${resourceName}${patternType === 'PREFIXED' ? EVERY : ''}`
  const parts = [type, action, resource, error && `failed with ${error}`, count && `(${count} more)`]
  return [parts.filter(Boolean).join(' '), detail].filter(Boolean).join(': ')
}
