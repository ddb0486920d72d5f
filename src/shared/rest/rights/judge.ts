import type { ErrorCode } from 'dmq-wire/base/errors'
import { DmqError, remedied } from 'dmq-wire/base/errors'
import type { Needs, Unchecked } from 'dmq-wire/rest/needs'
import type { Route } from 'dmq-wire/rest/route'
import { missingPermissionText } from 'dmq-wire/rest/texts/missing-permission'
import type { Permission, ResourceType } from 'dmq-wire/security/acl'
import { permissionText } from 'dmq-wire/security/acl'
import type { Caller, NodeKind } from 'dmq-wire/security/caller'
import { isAnonymous, isPrivate, nodeText, userNameOf } from 'dmq-wire/security/caller'
import { INTERNAL_TOPICS } from '../../metadata/internal-topics.ts'
import { SCHEMAS_TOPIC } from '../../metadata/schemas-topic.ts'
import * as routes from '../../protocol/rest/routes.ts'
import { isOpen } from '../../security/mode.ts'
import type { Security } from '../../security/security.ts'
import type { Call } from '../endpoint.ts'
import { type Guard, requireProof } from './key-proof.ts'

type Request = Pick<Call, 'caller' | 'params' | 'query' | 'body' | 'headers'>

const CODES: Readonly<Partial<Record<ResourceType, ErrorCode>>> = {
  TOPIC: 'TOPIC_AUTHORIZATION_FAILED',
  GROUP: 'GROUP_AUTHORIZATION_FAILED',
  TRANSACTIONAL_ID: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
}
/** The fields in which a request of a node names its sender. */
const SENDERS: Readonly<Record<NodeKind, readonly string[]>> = {
  storage: ['brokerId', 'nodeId', 'serviceId'],
  metadata: ['candidateId', 'leaderId', 'serviceId', 'controllerId'],
}

/** Throws unless the caller is a node or has the rights, as the route needs. The request need not have passed its schemas. */
export function judge(security: Security, route: Route, request: Request): void {
  const { needs } = route
  if (typeof needs === 'string') return
  if ('rights' in needs) requirePermissions(security, route, request, needs.holdsIfOpen === true)
  else if (!isOpen(security.mode)) requireNode(security, needs.nodes, request)
}

/** Ends the judgement once a request has passed its schemas. So in an open cluster a malformed one gets 400, with or without the key. */
export function judgeProof(guard: Guard, { needs }: Route, call: Call): void {
  if (typeof needs === 'string' || !needs.holdsIfOpen) return
  const hasShownRights =
    'rights' in needs && userNameOf(call.caller.principal) !== null && !isAnonymous(call.caller)
  if (!hasShownRights) requireProof(call, guard)
}

function requirePermissions(security: Security, route: Route, request: Request, holdsIfOpen: boolean): void {
  const { caller } = request
  const isClosed = !isOpen(security.mode)
  const access = security.accessOf(caller)
  const wanted = needsOf(security, route, request)
  if (caller.node?.kind === 'storage' && isClosed && !wanted.every(isOfStorageNodes))
    throw notForYou(security, caller, 'a storage node may not ask for this')
  if (caller.mechanism === 'node') return

  // The cluster key has guarded these. A login takes its place, and then the rights count in every mode.
  const isStrict = holdsIfOpen && (isClosed || !isAnonymous(caller))
  if (isStrict && isAnonymous(caller)) throw loginNeeded()
  // The console asks for views of the whole cluster unbidden, so that is no sign that its user needs them. Only browsers send the header.
  const isOfConsole =
    route.name === routes.showOverview.name || request.headers['sec-fetch-site'] !== undefined
  const may = (need: Permission): boolean => access.may(need, !isOfConsole || need.resourceType !== 'CLUSTER')
  const lacking = wanted.find(need => !(isStrict ? access.holds(need) : may(need)))
  if (lacking !== undefined) throw refusal(caller, lacking)
}

/** Returns the rights that a request needs; none for an endpoint that asks for no rights. */
export function needsOf(security: Security, { needs }: Route, request: Request): readonly Permission[] {
  return asksForPermissions(needs) ? needs.rights(unchecked(request), security.accessOf(request.caller)) : []
}

export function asksForPermissions(needs: Needs): needs is Extract<Needs, { rights: unknown }> {
  return typeof needs !== 'string' && 'rights' in needs
}

export function refusal(caller: Caller, need: Permission): DmqError {
  if (isAnonymous(caller)) return loginNeeded()
  return new DmqError(
    CODES[need.resourceType] ?? 'CLUSTER_AUTHORIZATION_FAILED',
    missingPermissionText(caller.principal, permissionText(need)),
  )
}

export function loginNeeded(): DmqError {
  const remedy = 'Send a user and its password (Authorization: Basic), or a token (Bearer).'
  return new DmqError('UNAUTHENTICATED', ...remedied('this needs a login.', remedy, { login: 'missing' }))
}

/** Throws TLS_REQUIRED if others could read a password or a token that is sent to this caller. */
export function requirePrivate(caller: Caller): void {
  if (!isPrivate(caller))
    throw new DmqError(
      'TLS_REQUIRED',
      'passwords and tokens go over TLS only, or over the loopback interface. Use https://',
    )
}

function unchecked({ params, query, body }: Request): Unchecked {
  const fields = (part: unknown): Unchecked['body'] =>
    typeof part === 'object' && part !== null ? (part as Unchecked['body']) : {}
  return { params: fields(params), query: fields(query), body: fields(body) }
}

/** What a storage node needs for itself: to follow the metadata, and to create the topics of its coordinators and of the registry. */
function isOfStorageNodes({ operation, resourceName }: Permission): boolean {
  const isTheirs = INTERNAL_TOPICS.has(resourceName) || resourceName === SCHEMAS_TOPIC
  return operation === 'DESCRIBE' || (operation === 'CREATE' && isTheirs)
}

function requireNode(security: Security, kinds: readonly NodeKind[], request: Request): void {
  const { caller } = request
  const { node } = caller
  if (node === undefined || !kinds.includes(node.kind))
    throw notForYou(security, caller, `this is for ${kinds.join(' and ')} nodes only`)
  const { params, body } = unchecked(request)
  const named = SENDERS[node.kind]
    .flatMap(field => [params[field], body[field]])
    .filter(id => id !== undefined)
  const isOtherKind =
    body.serviceType !== undefined && (body.serviceType === 'STORAGE') !== (node.kind === 'storage')
  if (isOtherKind || named.some(id => typeof id === 'object' || String(id) !== String(node.id)))
    throw notForYou(security, caller, `${nodeText(node)} may speak only for itself`)
}

function notForYou({ audit }: Security, caller: Caller, text: string): DmqError {
  audit.turnedAway(caller, text)
  return isAnonymous(caller) ? loginNeeded() : new DmqError('CLUSTER_AUTHORIZATION_FAILED', text)
}
