import { DmqError, remedied } from 'dmq-wire/base/errors'
import type { Route } from 'dmq-wire/rest/route'
import type { Clock } from '../../io/clock.ts'
import { type ClusterKey, type ProofFault, proofFault } from '../../io/cluster-key.ts'
import type { Security } from '../../security/security.ts'
import type { Call } from '../endpoint.ts'

/** Everything by which a caller is judged. */
export type Guard = {
  readonly key: ClusterKey
  readonly clock: Pick<Clock, 'epoch' | 'monotonic'>
  readonly security: Security
  /** Throws or rejects if a request is from a copy of a node, which has its key and its certificate too. */
  readonly checkSender?: (route: Route, call: Call) => Promise<void> | undefined
}

type Proving = Pick<Call, 'method' | 'url' | 'headers' | 'rawBody'>

/** Returns whether the request carries a proof of the cluster key over its method, path and body. */
export function hasProof(call: Proving, guard: Guard): boolean {
  return faultOf(call, guard) === null
}

/** Returns whether the sender has the cluster key, whatever its clock says. */
export function isOfCluster(call: Proving, guard: Guard): boolean {
  const fault = faultOf(call, guard)
  return fault === null || fault === 'of another time'
}

/** Throws UNAUTHENTICATED. */
export function requireProof(call: Proving, guard: Guard): void {
  const fault = faultOf(call, guard)
  if (fault === null) return
  const [message, details] = remedied(FACTS[fault], REMEDIES[fault], { proof: fault })
  throw new DmqError('UNAUTHENTICATED', message, details)
}

function faultOf({ method, url, headers, rawBody }: Proving, { key, clock }: Guard): ProofFault | null {
  const header = headers.authorization as string | undefined
  return proofFault(key, clock.epoch(), header, { method, path: url, body: rawBody ?? '' })
}

const FACTS: Readonly<Record<ProofFault, string>> = {
  missing: 'the proof of the cluster key is missing.',
  wrong: 'the proof of the cluster key is wrong: it was made with another key, or for another request.',
  'of another time': 'the proof of the cluster key is right, but made more than five minutes ago or ahead.',
}
const HEADER = 'This endpoint needs one in the Authorization header (scheme DMQ-Cluster).'
const REMEDIES: Readonly<Record<ProofFault, string>> = {
  missing: HEADER,
  wrong: HEADER,
  'of another time': 'Set the clocks of both machines.',
}
