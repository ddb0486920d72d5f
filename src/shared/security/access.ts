import type { Operation, Permission, ResourceType } from 'dmq-wire/security/acl'
import { CLUSTER_NAME, OPERATIONS } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import type { Audit } from './audit.ts'
import { allowsSomeTopic, authorize, isOnAuditLog, permissionsOnAll } from './authorizer.ts'
import type { Mode } from './mode.ts'
import type { SecurityTable } from './security-table.ts'

export type AccessParts = {
  readonly table: SecurityTable
  readonly mode: Mode
  readonly audit: Pick<Audit, 'refused' | 'used' | 'isStored'>
  readonly topicOfQueue: (queue: string) => string
}

const OPERATIONS_OF: Readonly<Record<'TOPIC' | 'GROUP' | 'CLUSTER', readonly Operation[]>> = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: [
    'CREATE',
    'ALTER',
    'DESCRIBE',
    'CLUSTER_ACTION',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
    'IDEMPOTENT_WRITE',
  ],
}

/** A connection that has used more begins to remember again. */
const USED_MAX = 1_000

/** What one caller may do, by the rules and the mode of this moment. Kafka's APIs and REST both ask here. */
export class Access {
  readonly caller: Caller
  /** False: it is for one request over REST, which is audited there. */
  readonly isOfConnection: boolean
  readonly #parts: AccessParts
  /** The names that the connection has used, by operation and type. */
  readonly #used = new Map<string, Set<string>>()

  constructor(caller: Caller, parts: AccessParts, isOfConnection = false) {
    this.caller = caller
    this.isOfConnection = isOfConnection
    this.#parts = parts
  }

  /** False: there is nothing to ask, and nothing to log. */
  get isJudged(): boolean {
    // The rules of the audit log hold also while rights are off.
    return this.#hasRules || (this.#parts.audit.isStored && this.caller.mechanism !== 'node')
  }

  get #hasRules(): boolean {
    return this.#parts.mode.rights !== 'off' && this.caller.mechanism !== 'node'
  }

  /** Returns the topic on which the workers of a queue need READ. */
  topicOfQueue(queue: string): string {
    return this.#parts.topicOfQueue(queue)
  }

  /** Asks for a right that the caller wants to use. A refusal goes to the audit log, and if `isSuggested` to `dmq acl suggest`. */
  may(need: Permission, isSuggested = true): boolean {
    const isEnforced = this.#isEnforced(need)
    const isAllowed = (!isEnforced && !this.#hasRules) || this.#audited(need, isEnforced, isSuggested)
    if (isAllowed && this.isOfConnection) this.#noteUse(need)
    return isAllowed
  }

  #noteUse(need: Permission): void {
    const { operation, resourceType, resourceName } = need
    if (operation !== 'READ' && operation !== 'WRITE') return
    const kind =
      operation === 'READ' ? resourceType : resourceType === 'TOPIC' ? 'written topics' : 'written others'
    const names = this.#used.get(kind)
    if (names?.has(resourceName) || !this.#parts.audit.isStored) return
    // A use that has got no event is told again. A client chooses these names, so only short ones are kept.
    if (this.#parts.audit.used(this.caller, need) && resourceName.length <= 300)
      this.#used.set(
        kind,
        (names !== undefined && names.size < USED_MAX ? names : new Set<string>()).add(resourceName),
      )
  }

  /** The same, whatever the mode: for what even an open cluster gives only to holders of the cluster key. */
  holds(need: Permission): boolean {
    return this.#audited(need, true)
  }

  /** Asks without a trace: to leave things out of a list. */
  sees(need: Permission): boolean {
    return !this.#isEnforced(need) || this.isGranted(need)
  }

  /** Asks the rules alone, without a trace: for the first of two rights of which either will do. */
  isGranted(need: Permission): boolean {
    return authorize(this.#parts.table, this.caller, need).isAllowed
  }

  /** Returns what to ask for, to have an operation on every resource of a type. */
  permissionsOnAll(operation: Operation, resourceType: ResourceType): Permission[] {
    return permissionsOnAll(this.#parts.table, this.caller, operation, resourceType)
  }

  get writesSomeTopic(): boolean {
    return allowsSomeTopic(this.#parts.table, this.caller, 'WRITE')
  }

  /** Returns Kafka's "authorized operations": a bit for each. */
  operationsOn(resourceType: keyof typeof OPERATIONS_OF, resourceName = CLUSTER_NAME): number {
    return OPERATIONS_OF[resourceType]
      .filter(operation => this.sees({ operation, resourceType, resourceName }))
      .reduce((bits, operation) => bits | (1 << OPERATIONS[operation]), 0)
  }

  #isEnforced(need: Permission): boolean {
    const { operation } = need
    const { mode, table } = this.#parts
    if (this.caller.mechanism === 'node') return false
    if (isOnAuditLog(need)) return true
    // Otherwise anybody could make himself an administrator while the cluster is on its way.
    return mode.rights === 'enforced' || (operation === 'ADMINISTER' && table.admins.size > 0)
  }

  #audited(need: Permission, isEnforced: boolean, isSuggested = true): boolean {
    const verdict = authorize(this.#parts.table, this.caller, need)
    if (!verdict.isAllowed) this.#parts.audit.refused(this.caller, need, verdict, isEnforced, isSuggested)
    return verdict.isAllowed || !isEnforced
  }
}
