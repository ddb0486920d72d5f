import type { Need, Operation } from './acl.ts'
import { CLUSTER_NAME, OPERATIONS } from './acl.ts'
import type { Audit } from './audit.ts'
import { allowsSomeTopic, authorize } from './authorizer.ts'
import type { Caller } from './caller.ts'
import type { Mode } from './mode.ts'
import type { SecurityTable } from './security-table.ts'

export type AccessParts = {
  readonly table: SecurityTable
  readonly mode: Mode
  readonly audit: Pick<Audit, 'refused'>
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

/** What one caller may do, by the rules and the mode of this moment. Kafka's APIs and REST both ask here. */
export class Access {
  readonly caller: Caller
  readonly #parts: AccessParts

  constructor(caller: Caller, parts: AccessParts) {
    this.caller = caller
    this.#parts = parts
  }

  /** False: there is nothing to ask, and nothing to log. */
  get isJudged(): boolean {
    return this.#parts.mode.rights !== 'off' && this.caller.mechanism !== 'node'
  }

  /** Asks for a right that the caller wants to use. A refusal goes to the audit log. */
  may(need: Need): boolean {
    const isEnforced = this.#isEnforced(need)
    return (!isEnforced && !this.isJudged) || this.#audited(need, isEnforced)
  }

  /** The same, whatever the mode: for what even an open cluster gives only to holders of the cluster key. */
  holds(need: Need): boolean {
    return this.#audited(need, true)
  }

  /** Asks without a trace: to leave things out of a list. */
  sees(need: Need): boolean {
    return !this.#isEnforced(need) || this.isGranted(need)
  }

  /** Asks the rules alone, without a trace: for the first of two rights of which either will do. */
  isGranted(need: Need): boolean {
    return authorize(this.#parts.table, this.caller, need).isAllowed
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

  #isEnforced({ operation }: Need): boolean {
    const { mode, table } = this.#parts
    if (this.caller.mechanism === 'node') return false
    // Otherwise anybody could make himself an administrator while the cluster is on its way.
    return mode.rights === 'enforced' || (operation === 'ADMINISTER' && table.admins.size > 0)
  }

  #audited(need: Need, isEnforced: boolean): boolean {
    const verdict = authorize(this.#parts.table, this.caller, need)
    if (!verdict.isAllowed) this.#parts.audit.refused(this.caller, need, verdict, isEnforced)
    return verdict.isAllowed || !isEnforced
  }
}
