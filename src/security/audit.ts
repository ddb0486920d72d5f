import type { Need } from './acl.ts'
import { needText } from './acl.ts'
import type { Subject, Verdict } from './authorizer.ts'
import { verdictText } from './authorizer.ts'
import type { Caller, Origin } from './caller.ts'
import { isAnonymous, USER } from './caller.ts'
import type { SecurityClock } from './security.ts'

/** Equal events are counted, and get one line in this time. */
const QUIET_MS = 60_000
/** Lines of one kind of event in that time. Strangers choose the names and addresses that make events differ. */
const LINES_MAX = 1_000
/** Refusals, and clients without TLS or login, that are remembered. The oldest go first. */
const SEEN_MAX = 10_000
const NAME_MAX = 1_000

export const AUDIT_KINDS = ['login', 'loginFailed', 'refused', 'wouldRefuse'] as const
export type AuditKind = (typeof AUDIT_KINDS)[number]

/** `untold`: events of this kind since the last line that have got none. */
export type AuditLine = {
  readonly kind: AuditKind
  readonly text: string
  readonly fields: object
  readonly untold: number
}

export type SeenRefusal = Need & Subject
/** A client that a cluster which requires this would cut off. */
export type Lacking = {
  readonly lacks: 'tls' | 'login'
  readonly principal: string
  readonly listener: string
  readonly address: string
}

type Tally = { count: number; untold: number; since: number; readonly told: Set<string> }

/** Tells of logins and refusals, and remembers what the next step towards a secure cluster would refuse. */
export class Audit {
  readonly #clock: SecurityClock
  readonly #tell: (line: AuditLine) => void
  readonly #tallies = new Map<AuditKind, Tally>(
    AUDIT_KINDS.map(kind => [kind, { count: 0, untold: 0, since: 0, told: new Set() }]),
  )
  readonly #refusals = new Map<string, SeenRefusal>()
  readonly #lacking = new Map<string, Lacking & { readonly at: number }>()

  constructor(clock: SecurityClock, tell: (line: AuditLine) => void) {
    this.#clock = clock
    this.#tell = tell
  }

  countOf(kind: AuditKind): number {
    return this.#tallies.get(kind)!.count
  }

  loggedIn(caller: Caller): void {
    const { principal, mechanism, listener, address } = caller
    this.#event(
      'login',
      `${principal} has logged in by ${mechanism} at ${listener}, from ${address}`,
      fieldsOf(caller),
    )
  }

  /** `name` is told only if there is such a user: people type passwords into the wrong field. */
  loginFailed(origin: Origin, mechanism: string, name: string | null, cause: string): void {
    const { listener, address } = origin
    const principal = name === null ? null : `${USER}${name}`
    const text = `a login${principal === null ? '' : ` of ${principal}`} by ${mechanism} at ${listener}, from ${address}, has failed: ${cause}`
    this.#event('loginFailed', text, { principal, mechanism, listener, address, cause })
  }

  refused(caller: Caller, given: Need, verdict: Verdict, isEnforced: boolean): void {
    const { principal, address } = caller
    const need = { ...given, resourceName: given.resourceName.slice(0, NAME_MAX) }
    const rule = verdictText(verdict)
    const text = `${principal} from ${address} ${isEnforced ? 'is' : 'would be'} refused ${needText(need)}: ${rule}`
    if (given.resourceName.length <= NAME_MAX)
      remember(this.#refusals, `${principal}\n${need.operation} ${need.resourceType} ${need.resourceName}`, {
        ...need,
        principal,
        address,
      })
    this.#event(isEnforced ? 'refused' : 'wouldRefuse', text, { ...fieldsOf(caller), ...need, rule })
  }

  /** Notes a refusal that no rule could mend. */
  turnedAway(caller: Caller, cause: string): void {
    this.#event('refused', `${caller.principal} from ${caller.address} is refused: ${cause}`, {
      ...fieldsOf(caller),
      rule: cause,
    })
  }

  /** Notes a caller that is served. */
  served(caller: Caller): void {
    for (const one of lacksOf(caller))
      remember(this.#lacking, Object.values(one).join('\n'), { ...one, at: this.#clock.monotonic() })
  }

  get refusals(): SeenRefusal[] {
    return [...this.#refusals.values()]
  }

  /** Returns the callers of the last `ms` that had no TLS, or no login. */
  lackingWithin(ms: number): Lacking[] {
    const since = this.#clock.monotonic() - ms
    return [...this.#lacking.values()].flatMap(({ at, ...one }) => (at >= since ? one : []))
  }

  #event(kind: AuditKind, text: string, fields: object): void {
    const tally = this.#tallies.get(kind)!
    const now = this.#clock.monotonic()
    tally.count += 1
    if (now - tally.since > QUIET_MS) {
      tally.told.clear()
      tally.since = now
    }
    if (tally.told.has(text) || tally.told.size >= LINES_MAX) {
      tally.untold += 1
      return
    }
    tally.told.add(text)
    this.#tell({ kind, text, fields, untold: tally.untold })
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

function fieldsOf({ principal, mechanism, listener, address }: Caller): object {
  return { principal, mechanism, listener, address }
}

function remember<T>(seen: Map<string, T>, key: string, value: T): void {
  seen.delete(key)
  seen.set(key, value)
  if (seen.size > SEEN_MAX) seen.delete(seen.keys().next().value!)
}
