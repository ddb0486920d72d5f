import { BoundedMap } from 'dmq-wire/base/bounded-map'
import type { Permission } from 'dmq-wire/security/acl'
import { permissionText } from 'dmq-wire/security/acl'
import type { Caller, Origin } from 'dmq-wire/security/caller'
import { isAnonymous, USER } from 'dmq-wire/security/caller'
import { AuditBudgets } from './audit-budgets.ts'
import {
  AUDIT_TOPIC,
  type AuditFacts,
  actorOf,
  type ChangedResource,
  eventText,
  resourceOf,
} from './audit-event.ts'
import { AuditQueue } from './audit-queue.ts'
import type { Subject, Verdict } from './authorizer.ts'
import { verdictText } from './authorizer.ts'
import type { SecurityClock } from './security.ts'

/** Equal events are counted, and get one line in this time. */
const QUIET_MS = 60_000
/** Lines of one kind that one user gets in that time. Failed logins count as those of one user: unauthenticated clients choose their names and addresses. */
const LINES_MAX = 1_000
/** Refusals, and clients without TLS or login, that are remembered. The oldest go first. */
const SEEN_MAX = 10_000
const NAME_MAX = 1_000
const CAUSE_MAX = 1_500
/** Events for the further resources of one request: half of what a node can hold, and so many at a time. */
const FURTHER = { inAll: 10_000, inOneTurn: 200 } as const

export const AUDIT_KINDS = ['login', 'loginFailed', 'refused', 'wouldRefuse', 'change'] as const
export type AuditKind = (typeof AUDIT_KINDS)[number]

/** `untold`: events of this kind since the last line that have got none. */
export type AuditLine = {
  readonly kind: AuditKind
  readonly text: string
  readonly fields: object
  readonly untold: number
}

export type SeenRefusal = Permission & Subject
/** A client that a cluster which requires this would cut off. */
export type Lacking = {
  readonly lacks: 'tls' | 'login'
  readonly principal: string
  readonly listener: string
  readonly address: string
}

type Tally = { count: number; untold: number; since: number; readonly told: Map<string, Set<string>> }

export type AuditParts = {
  readonly clock: SecurityClock
  readonly tell: (line: AuditLine) => void
  /** Such as `storage-101`. */
  readonly node: string
  /** False: the cluster is open, and nobody is known. */
  readonly isClosed: () => boolean
  /** False: `metadata.version` has no audit log yet. */
  readonly hasLog: () => boolean
}

/**
 * Tells of logins, refusals and changes, in the node's log and as events for the audit log. It also remembers what the next step towards
 * a secure cluster would refuse.
 */
export class Audit {
  readonly queue: AuditQueue
  /** Called when the queue has got an event. */
  onEvent = (): void => {}
  readonly #parts: AuditParts
  readonly #clock: SecurityClock
  readonly #budgets: AuditBudgets
  readonly #tallies = new Map<AuditKind, Tally>(
    AUDIT_KINDS.map(kind => [kind, { count: 0, untold: 0, since: 0, told: new Map() }]),
  )
  readonly #refusals = new BoundedMap<string, SeenRefusal>(SEEN_MAX)
  readonly #lacking = new BoundedMap<string, Lacking & { readonly at: number }>(SEEN_MAX)

  constructor(parts: AuditParts) {
    const { clock, node } = parts
    this.#parts = parts
    this.#clock = clock
    this.queue = new AuditQueue(node, () => clock.epoch())
    this.#budgets = new AuditBudgets(clock, summary => this.#enqueue(summary))
  }

  get isOn(): boolean {
    return this.#parts.isClosed()
  }

  get isStored(): boolean {
    return this.isOn && this.#parts.hasLog()
  }

  countOf(kind: AuditKind): number {
    return this.#tallies.get(kind)!.count
  }

  loggedIn(caller: Caller): void {
    const { principal, mechanism, listener, address, roles = [], groupsText } = caller
    const detail = [roles.length > 0 && `roles from its groups: ${roles}`, groupsText]
      .filter(Boolean)
      .join('; ')
    this.#event(
      'login',
      `${principal} has logged in by ${mechanism} at ${listener}, from ${address}${detail && `; ${detail}`}`,
      fieldsOf(caller),
    )
    this.#store({ type: 'login', ...actorOf(caller), ...(detail !== '' && { detail }) })
  }

  /** `name` is told only if there is such a user: people type passwords into the wrong field. */
  loginFailed(origin: Origin, mechanism: string, name: string | null, wholeCause: string): void {
    const cause = wholeCause.slice(0, CAUSE_MAX)
    const { listener, address, proxy } = origin
    const principal = name === null ? null : `${USER}${name}`
    const text = `a login${principal === null ? '' : ` of ${principal}`} by ${mechanism} at ${listener}, from ${address}, has failed: ${cause}`
    this.#event('loginFailed', text, { principal, mechanism, listener, address, cause })
    this.#store({
      type: 'loginFailed',
      ...(principal !== null && { principal }),
      mechanism,
      address,
      ...(proxy !== undefined && { proxy }),
      listener,
      detail: cause,
    })
  }

  /** `isSuggested`: `dmq acl suggest` may propose a rule for it. */
  refused(
    caller: Caller,
    given: Permission,
    verdict: Verdict,
    isEnforced: boolean,
    isSuggested = true,
  ): void {
    const { principal, address } = caller
    const need = { ...given, resourceName: given.resourceName.slice(0, NAME_MAX) }
    const rule = verdictText(verdict)
    const text = `${principal} from ${address} ${isEnforced ? 'is' : 'would be'} refused ${permissionText(need)}: ${rule}`
    if (isSuggested && given.resourceName.length <= NAME_MAX)
      this.#refusals.setNewest(`${principal}\n${need.operation} ${need.resourceType} ${need.resourceName}`, {
        ...need,
        principal,
        address,
      })
    this.#event(isEnforced ? 'refused' : 'wouldRefuse', text, { ...fieldsOf(caller), ...need, rule })
    this.#store({
      type: isEnforced ? 'refused' : 'wouldRefuse',
      ...actorOf(caller),
      action: need.operation,
      ...resourceOf(need),
      detail: rule,
    })
  }

  /** Notes a refusal that no rule could mend. */
  turnedAway(caller: Caller, cause: string): void {
    this.#event('refused', `${caller.principal} from ${caller.address} is refused: ${cause}`, {
      ...fieldsOf(caller),
      rule: cause,
    })
    this.#store({ type: 'refused', ...actorOf(caller), detail: cause })
  }

  /**
   * Notes a right to read or to write that a caller uses. Reading the audit log is left out, or it would feed itself. Returns
   * false if the user's budget had no space for the event.
   */
  used(caller: Caller, need: Permission): boolean {
    const type = need.operation === 'READ' ? 'read' : need.operation === 'WRITE' ? 'write' : null
    if (type === null || (need.resourceType === 'TOPIC' && need.resourceName === AUDIT_TOPIC)) return true
    const facts = { type, ...actorOf(caller), ...resourceOf(need) } as const
    this.#store(facts)
    return this.#budgets.hasPassed(facts)
  }

  /** Notes a change that has begun while {@link isOn}. It may have been the one that opens the cluster. */
  changed(
    caller: Caller,
    change: Pick<AuditFacts, 'action' | 'resourceType' | 'resourceName' | 'error' | 'detail'>,
  ): void {
    const facts = { type: 'change', ...actorOf(caller), ...change } as const
    this.#event('change', `${caller.principal} from ${caller.address}: ${eventText(facts)}`, {
      ...fieldsOf(caller),
      ...change,
    })
    if (this.#parts.hasLog() && this.#budgets.admits(facts)) this.#enqueue(facts)
  }

  /** Gives each further resource of a change an event, by which a search for its name finds it. The node's log has a line for the request. */
  async changedToo(
    caller: Caller,
    change: Pick<AuditFacts, 'action' | 'error'>,
    resources: Iterable<ChangedResource>,
  ): Promise<void> {
    if (!this.#parts.hasLog()) return
    const common = { type: 'change', ...actorOf(caller), ...change } as const
    let count = 0
    for (const resource of resources) {
      const facts = { ...common, ...resource }
      if (++count <= FURTHER.inAll && this.#budgets.admits(facts)) this.#enqueue(facts)
      if (count % FURTHER.inOneTurn === 0) await new Promise<void>(resolve => this.#clock.timer(0, resolve))
    }
    if (count > FURTHER.inAll)
      this.#enqueue({
        ...common,
        detail: `it has changed ${count - FURTHER.inAll} more resources, which have no events`,
      })
  }

  ofNode(action: 'started' | 'stopping'): void {
    this.#enqueue({ type: 'node', action })
  }

  /** Turns the counts of this minute into events now. */
  flush(): void {
    this.#budgets.endWindow()
  }

  #store(facts: AuditFacts): void {
    if (this.isStored && this.#budgets.admits(facts)) this.#enqueue(facts)
  }

  #enqueue(facts: AuditFacts): void {
    this.queue.add(facts)
    this.onEvent()
  }

  /** Notes a caller that is served. */
  served(caller: Caller): void {
    for (const one of lacksOf(caller))
      this.#lacking.setNewest(Object.values(one).join('\n'), { ...one, at: this.#clock.monotonic() })
  }

  get refusals(): SeenRefusal[] {
    return [...this.#refusals.values()]
  }

  /** Returns the callers of the last `ms` that had no TLS, or no login. */
  lackingWithin(ms: number): Lacking[] {
    const since = this.#clock.monotonic() - ms
    return [...this.#lacking.values()].flatMap(({ at, ...one }) => (at >= since ? one : []))
  }

  #event(
    kind: AuditKind,
    text: string,
    fields: { readonly principal: string | null } & Record<string, unknown>,
  ): void {
    const tally = this.#tallies.get(kind)!
    const now = this.#clock.monotonic()
    tally.count += 1
    if (now - tally.since > QUIET_MS) {
      tally.told.clear()
      tally.since = now
    }
    const owner = kind === 'loginFailed' ? '' : fields.principal!
    const told = tally.told.get(owner) ?? new Set()
    if (told.has(text) || told.size >= LINES_MAX) {
      tally.untold += 1
      return
    }
    tally.told.set(owner, told.add(text))
    this.#parts.tell({ kind, text, fields, untold: tally.untold })
    tally.untold = 0
  }
}

function lacksOf(caller: Caller): Lacking[] {
  // Nodes are asked for their certificates.
  if (caller.mechanism === 'node') return []
  const { principal, listener, address, isEncrypted } = caller
  const lacks = [
    ...(isEncrypted ? [] : (['tls'] as const)),
    ...(isAnonymous(caller) ? (['login'] as const) : []),
  ]
  return lacks.map(one => ({ lacks: one, principal, listener, address }))
}

function fieldsOf({
  principal,
  mechanism,
  listener,
  address,
}: Caller): { principal: string } & Record<string, string> {
  return { principal, mechanism, listener, address }
}
